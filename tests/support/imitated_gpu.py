"""A GPU for machines without one: its tensors hold real data, and refuse what CUDA or Apple's GPU refuses.

Run any command of soundini on it with ``python tests/support/imitated_gpu.py edit ... --device gpu``. It changes torch for
good, so tests start it as a process. Code that asks for ``cuda`` by name does not run on it.
"""

import sys
import threading
from contextlib import nullcontext

import torch
import torch.nn.functional as F
from torch.overrides import TorchFunctionMode
from torch.utils import backend_registration
from torch.utils._python_dispatch import TorchDispatchMode, return_and_correct_aliasing

NAME = "gpu"
_BETWEEN_DEVICES = {"copy_", "_to_copy", "_has_compatible_shallow_copy_type"}
_INDEXING = {"index", "index_put", "index_put_", "_index_put_impl_"}
"""Operations whose second argument, the indices, may be on the CPU."""


class GpuTensor(torch.Tensor):
    """A tensor that claims to be on the GPU. Its values are in ``on_cpu``."""

    __torch_function__ = torch._C._disabled_torch_function_impl

    @staticmethod
    def __new__(cls, on_cpu):
        tensor = torch.Tensor._make_wrapper_subclass(
            cls,
            on_cpu.shape,
            strides=on_cpu.stride(),
            storage_offset=on_cpu.storage_offset(),
            dtype=on_cpu.dtype,
            device=torch.device(NAME, 0),
        )
        tensor.on_cpu = on_cpu
        return tensor

    @classmethod
    def __torch_dispatch__(cls, func, types, args=(), kwargs=None):
        return _compute(func, args, kwargs or {})

    def __repr__(self):
        return f"GpuTensor({self.on_cpu})"

    def tolist(self):
        return self.on_cpu.tolist()

    def numpy(self, *, force=False):
        if not force:
            raise TypeError("a tensor on the GPU cannot become an array")
        return self.on_cpu.numpy(force=True)

    def __array__(self, *_, **__):
        return self.numpy()


def _is_gpu(device):
    return device is not None and torch.device(device).type == NAME


def _tensors(values):
    """Yield the tensors in nested sequences. Torch's own functions for trees take longer than most operations."""
    for value in values:
        if isinstance(value, list | tuple):
            yield from _tensors(value)
        elif isinstance(value, torch.Tensor):
            yield value


def _mapped(kind, change, value):
    if isinstance(value, list | tuple):
        return type(value)([_mapped(kind, change, each) for each in value])
    return change(value) if isinstance(value, kind) else value


def _on_cpu(value):
    return _mapped(GpuTensor, lambda tensor: tensor.on_cpu, value)


def _compute(func, args, kwargs):
    """Do an operation on the CPU, after the checks that a GPU makes."""
    given = (*args, *kwargs.values())
    is_there = any(isinstance(value, GpuTensor) for value in _tensors(given))
    target = kwargs.get("device")
    if not is_there and not _is_gpu(target):
        return func(*args, **kwargs)
    if func is torch.ops.aten.convolution_overrideable.default:
        func = torch.ops.aten.convolution.default
    name = func.overloadpacket.__name__
    if is_there and name not in _BETWEEN_DEVICES:
        _refuse_cpu(name, (args[0], args[2:]) if name in _INDEXING else given)
    if name == "_adaptive_avg_pool2d":
        sides = zip(args[0].shape[-2:], args[1], strict=True)
        if any(max(pair) % min(pair) for pair in sides):
            raise RuntimeError("adaptive pooling needs sizes that divide")
    if kwargs.get("generator") is not None:
        raise RuntimeError(f"{name} gets a generator of the CPU for the GPU")
    plain_kwargs = {key: _on_cpu(value) for key, value in kwargs.items()}
    if _is_gpu(target):
        plain_kwargs["device"] = torch.device("cpu")
    result = func(*_on_cpu(args), **plain_kwargs)
    if name == "copy_":
        return args[0]
    if target is not None and not _is_gpu(target):
        return result
    if any(each.dtype == torch.float64 for each in _tensors([result])):
        raise TypeError(f"{name} gives float64 on the GPU")
    result = _mapped(torch.Tensor, GpuTensor, result)
    if is_there and (func.is_view or func._schema.is_mutable):
        return return_and_correct_aliasing(func, args, kwargs, result)
    return result


def _refuse_cpu(name, values):
    """Refuse tensors of the CPU, except single numbers."""
    for value in _tensors(values):
        if not isinstance(value, GpuTensor) and value.ndim:
            raise RuntimeError(f"{name} gets tensors of two devices")


class _Operations(TorchDispatchMode):
    """Catches operations that bring tensors to the GPU."""

    def __torch_dispatch__(self, func, types, args=(), kwargs=None):
        return _compute(func, args, kwargs or {})


class _Functions(TorchFunctionMode):
    """Replaces functions that would allocate on the device without an operation, or need a kernel of its own."""

    def __torch_function__(self, func, types, args=(), kwargs=None):
        kwargs = dict(kwargs or {})
        if func in (torch.tensor, torch.as_tensor) and _is_gpu(kwargs.get("device")):
            device = kwargs.pop("device")
            return func(*args, **kwargs).to(device)
        if not args or not isinstance(args[0], GpuTensor):
            return func(*args, **kwargs)
        first = args[0]
        if func is torch.Tensor.new_tensor:
            return torch.tensor(args[1], dtype=kwargs.get("dtype", first.dtype)).to(first.device)
        if func in (torch.Tensor.__getitem__, torch.Tensor.__setitem__):
            values = [
                value if torch.is_tensor(value) else torch.tensor(value).to(first)
                for value in args[2:]
            ]
            return func(first, _without_lists(args[1]), *values)
        if func is F.scaled_dot_product_attention:
            with torch.nn.attention.sdpa_kernel(torch.nn.attention.SDPBackend.MATH):
                return func(*args, **kwargs)
        return func(*args, **kwargs)


def _without_lists(index):
    if isinstance(index, tuple):
        return tuple(map(_without_lists, index))
    if isinstance(index, list):
        return torch.tensor(index, dtype=None if index else torch.long)
    return index


def install():
    """Give this process the device :data:`NAME`."""
    backend_registration._setup_privateuseone_for_python_backend(NAME)
    torch.__future__.set_overwrite_module_params_on_conversion(True)
    backend = getattr(torch, NAME)
    backend.get_rng_state = lambda *_: torch.zeros(1)
    backend.set_rng_state = lambda *_: None
    backend.device = lambda _: nullcontext()
    backend.get_amp_supported_dtype = lambda: [torch.float16, torch.bfloat16]
    # Its tensors cannot be inference tensors, which have no version counter.
    inference_mode = torch.inference_mode
    torch.inference_mode = lambda mode=True: torch.no_grad() if mode else inference_mode(False)
    _enter_modes()
    run = threading.Thread.run
    threading.Thread.run = lambda thread: (_enter_modes(), run(thread))


def _enter_modes():
    """Torch's modes hold only in the thread that enters them."""
    torch.autograd.set_multithreading_enabled(False)
    _Operations().__enter__()
    _Functions().__enter__()


if __name__ == "__main__":
    from soundini.main import main

    install()
    sys.exit(main(sys.argv[1:]))
