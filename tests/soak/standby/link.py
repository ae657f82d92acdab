"""The network between two sites: a TCP proxy that delays, and can be frozen or cut.

It has a process of its own, so that the test's clients add nothing to the delay.
"""

import asyncio
import contextlib
import ctypes
import enum
import multiprocessing
import socket
import time

Address = tuple[str, int]
READS_IN_FLIGHT = 64
READ_BYTES = 256 * 1024
LOOK_S = 0.005


class State(enum.IntEnum):
    HEALTHY = 0
    FROZEN = 1  # connections stay open, and nothing moves
    CUT = 2  # connections are closed, and so are new ones


class Link:
    """`addresses` has a listener for each target."""

    def __init__(self, targets: list[Address], round_trip_ms: float) -> None:
        self._delay_s = round_trip_ms / 2000
        self._state = multiprocessing.RawValue(ctypes.c_int, State.HEALTHY)
        self._bytes = multiprocessing.RawValue(ctypes.c_uint64, 0)
        self._routes = [(socket.create_server(('127.0.0.1', 0)), target) for target in targets]
        self.addresses: list[Address] = [listener.getsockname() for listener, _ in self._routes]
        self._process = multiprocessing.get_context('fork').Process(
            target=lambda: asyncio.run(self._serve()), daemon=True)

    def __enter__(self) -> 'Link':
        self._process.start()
        for listener, _ in self._routes:
            listener.close()
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.join()

    def set(self, state: State) -> None:
        self._state.value = state

    def carried_bytes(self) -> int:
        """In both directions."""
        return int(self._bytes.value)

    async def _serve(self) -> None:
        async def accept(listener: socket.socket, target: Address) -> None:
            server = await asyncio.start_server(
                lambda reader, writer: self._connect(reader, writer, target), sock=listener,
                limit=READ_BYTES)
            await server.serve_forever()
        await asyncio.gather(*(accept(*route) for route in self._routes))

    async def _connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter,
                       target: Address) -> None:
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            stack.callback(writer.close)
            writer.get_extra_info('socket').setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            far_reader, far_writer = await asyncio.open_connection(*target, limit=READ_BYTES)
            stack.callback(far_writer.close)
            tasks = [asyncio.create_task(self._await_cut())]
            for source, destination in (reader, far_writer), (far_reader, writer):
                flight: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(READS_IN_FLIGHT)
                stack.callback(asyncio.create_task(self._take(source, flight)).cancel)
                tasks.append(asyncio.create_task(self._give(flight, destination)))
            for task in tasks:
                stack.callback(task.cancel)
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)

    async def _await_cut(self) -> None:
        while self._state.value != State.CUT:
            await asyncio.sleep(LOOK_S)

    async def _take(self, source: asyncio.StreamReader,
                    flight: asyncio.Queue[tuple[float, bytes]]) -> None:
        with contextlib.suppress(OSError):
            while data := await source.read(READ_BYTES):
                await flight.put((time.monotonic() + self._delay_s, data))
        await flight.put((time.monotonic() + self._delay_s, b''))

    async def _give(self, flight: asyncio.Queue[tuple[float, bytes]],
                    destination: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError):
            while True:
                due, data = await flight.get()
                await asyncio.sleep(due - time.monotonic())
                while self._state.value != State.HEALTHY:
                    await asyncio.sleep(LOOK_S)
                if not data:
                    return
                self._bytes.value += len(data)
                destination.write(data)
                await destination.drain()
