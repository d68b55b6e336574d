"""Runs protoc in this process."""

from pathlib import Path

from formats import MODULES
from google.protobuf import descriptor_pb2, descriptor_pool
from grpc_tools import protoc


def compiled(directory: str, files: dict[str, str]) -> dict[str, descriptor_pb2.FileDescriptorProto]:
    """The descriptors of the files and their imports, imports first. Empty if protoc refuses one."""
    for name, text in files.items():
        Path(directory, name).write_text(text, 'utf-8')
    if protoc.main(
        [
            'protoc',
            f'-I{directory}',
            f'-I{MODULES}/grpc_tools/_proto',
            f'-I{MODULES}',
            '--include_imports',
            f'-o{directory}/set',
            *files,
        ]
    ):
        return {}
    return {f.name: f for f in descriptor_pb2.FileDescriptorSet.FromString(Path(directory, 'set').read_bytes()).file}


def pool_of(descriptors: dict[str, descriptor_pb2.FileDescriptorProto]) -> descriptor_pool.DescriptorPool:
    pool = descriptor_pool.DescriptorPool()
    for descriptor in descriptors.values():
        pool.Add(descriptor)
    return pool
