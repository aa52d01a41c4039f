"""Connect to a Ray cluster, and describe the resources of its workers.

Ray needs the same Python on all nodes, down to the patch number. A client of ``ray://`` may have another patch number.
"""

import logging
import os
import socket
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from soundini.errors import ConfigError, message_of

AUTO = "auto"
_CONNECT_TIMEOUT_SECONDS = 10.0
RAY_ENVIRONMENT = {
    "RAY_USAGE_STATS_ENABLED": "0",  # Ray sends no statistics
    "RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO": "0",  # no warning, because soundini hides the GPUs itself
    "RAY_ENABLE_UV_RUN_RUNTIME_ENV": "0",  # under uv run, Ray would upload the current folder
    "RAY_ENABLE_AUTO_CONNECT": "0",  # after a lost connection, Ray would start a cluster here
}
"""Environment variables for Ray, unless the user has set them."""


@contextmanager
def connected(address: str) -> Iterator[None]:
    """Connect to a cluster.

    Args:
        address: ``ray://HOST:10001``, ``HOST:6379`` or ``auto``. ``auto`` is the cluster that this machine belongs to
            (``$RAY_ADDRESS``, or one started by ``ray start``), or else a new one on this machine alone.
    """
    for name, value in RAY_ENVIRONMENT.items():
        os.environ.setdefault(name, value)
    try:
        import ray
    except ImportError:
        if sys.version_info >= (3, 15):
            raise ConfigError(
                "clusters need Ray, which has no build for Python {version}; install soundini with Python 3.14",
                version="{}.{}".format(*sys.version_info),
            ) from None
        raise ConfigError(
            'clusters need Ray; in your clone of soundini, run: pip install ".[cluster]"'
        ) from None
    _check_reachable(os.environ.get("RAY_ADDRESS", "") if address == AUTO else address)
    logging.getLogger("ray.util.client.logsclient").disabled = True  # it ignores logging_level
    try:
        ray.init(
            None if address == AUTO else address,
            log_to_driver=False,
            logging_level=logging.CRITICAL,
        )
    except Exception as error:  # network errors, differing versions, invalid addresses
        if "version mismatch" in str(error).lower():
            raise ConfigError(
                "the cluster at {address} has another Ray or Python than this machine; install the same ({why})",
                address=address,
                why=" ".join(str(error).split()),
            ) from None
        raise ConfigError(
            "cannot reach a Ray cluster at {address}: {why}", address=address, why=message_of(error)
        ) from None
    try:
        yield
    finally:
        ray.shutdown()


def _check_reachable(address: str) -> None:
    """Check that an address answers. Ray itself would try for minutes."""
    host, colon, port = address.removeprefix("ray://").rpartition(":")
    if not colon or not port.isdecimal():
        return  # Ray reports what is wrong with the address
    try:
        socket.create_connection((host.strip("[]"), int(port)), _CONNECT_TIMEOUT_SECONDS).close()
    except (OSError, OverflowError) as error:
        raise ConfigError(
            "no Ray cluster answers at {address} ({why}); look whether it runs, and how this machine "
            "reaches it",
            address=address,
            why=error,
        ) from None


@dataclass(frozen=True)
class WorkerNeeds:
    """The resources that Ray reserves for each worker.

    Args:
        cpus: number of cores and of threads, 1 or more.
        gpus: number of GPUs. With 0 a worker computes on the CPU, and with 0.5 two workers share a GPU.
        memory: bytes.
    """

    cpus: int = 1
    gpus: float = 0.0
    memory: int = 3 * 10**9

    def count_workers(self, nodes: Sequence[Mapping[str, Any]]) -> int:
        """Return the number of workers that fit on idle nodes."""
        needs = {"CPU": self.cpus, "GPU": self.gpus, "memory": self.memory}
        return sum(
            min(int(node["Resources"].get(name, 0) / need) for name, need in needs.items() if need)
            for node in nodes
            if node["Alive"]
        )
