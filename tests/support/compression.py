"""The compressions of sub-entry batches, as RabbitMQ's Java and Go clients frame them. They use the
libraries that the broker is built with."""

import ctypes
import gzip
import struct

NONE, GZIP, SNAPPY, LZ4, ZSTD = range(5)
SNAPPY_BLOCK = 1 << 16


def into_buffer(library, function, data, last_argument):
    """For functions of (out, its size, in, its size, one more) that return the size."""
    call = getattr(ctypes.CDLL(library), function)
    call.restype = ctypes.c_size_t
    out = ctypes.create_string_buffer(2 * len(data) + 100)
    size = call(out, ctypes.c_size_t(len(out)), data, ctypes.c_size_t(len(data)), last_argument)
    return out.raw[:size]


def masked_crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    crc ^= 0xffffffff
    return ((crc >> 15 | crc << 17) + 0xa282ead8) & 0xffffffff


def snappy_chunk(data):
    out = ctypes.create_string_buffer(2 * len(data) + 100)
    size = ctypes.c_size_t(len(out))
    ctypes.CDLL('libsnappy.so.1').snappy_compress(data, ctypes.c_size_t(len(data)), out,
                                                  ctypes.byref(size))
    return struct.pack('<II', size.value + 4 << 8, masked_crc32c(data)) + out.raw[:size.value]


def compress(kind, data):
    if kind == GZIP:
        return gzip.compress(data, mtime=0)
    if kind == SNAPPY:
        return b'\xff\6\0\0sNaPpY' + b''.join(snappy_chunk(data[at:at + SNAPPY_BLOCK])
                                              for at in range(0, len(data), SNAPPY_BLOCK))
    if kind == LZ4:
        return into_buffer('liblz4.so.1', 'LZ4F_compressFrame', data, None)
    if kind == ZSTD:
        return into_buffer('libzstd.so.1', 'ZSTD_compress', data, 3)
    return data
