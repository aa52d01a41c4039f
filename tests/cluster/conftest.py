import os

import pytest

from optional_ray import import_ray
from soundini.editing.batch.cluster.connection import RAY_ENVIRONMENT

NODE = {
    "num_cpus": 1,
    "memory": 4 * 10**9,
    "object_store_memory": 10**8,
    "include_dashboard": False,
    "include_log_monitor": False,
    "no_monitor": True,
}


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """A real cluster of two nodes on this machine, each with one core."""
    import_ray()
    from ray.cluster_utils import Cluster

    before = dict(os.environ)
    os.environ.update(RAY_ENVIRONMENT)
    # Ray lowers the priority of its workers, which then starve beside the other tests.
    os.environ["RAY_worker_niceness"] = "0"  # noqa: SIM112
    os.environ["SOUNDINI_HOME"] = str(tmp_path_factory.mktemp("home"))
    made = Cluster(initialize_head=True, head_node_args=NODE)
    made.add_node(**NODE)
    yield made
    made.shutdown()
    os.environ.clear()
    os.environ.update(before)


@pytest.fixture(scope="module")
def connection(cluster):
    """This process as one that gives the cluster work."""
    ray = import_ray()
    ray.init(cluster.address, log_to_driver=False)
    yield
    ray.shutdown()


@pytest.fixture
def driver(cluster, connection):
    """The cluster, with a new node if an earlier test has killed one."""
    if not cluster.worker_nodes:
        cluster.add_node(**NODE)
    return cluster
