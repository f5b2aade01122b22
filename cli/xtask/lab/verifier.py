"""Runs as root in the guest of the proof `migrate`, and keeps writing and verifying a file past the guest's cache.

Write number N fills block N % BLOCKS with N, after checking that the block still holds write N - BLOCKS. The number is
printed after every few writes. A lost or stale block ends the program. At its start, the program checks the file of an
earlier run and continues it.

It also echoes lines on TCP port 7000, and reads the commands `say TEXT` and `reset` from standard input.
"""
import mmap
import os
import socket
import sys
import time
from _thread import start_new_thread

BLOCKS, BLOCK_BYTES = 64, 4096
# O_DIRECT needs an aligned buffer.
buffer = mmap.mmap(-1, BLOCK_BYTES)
file = os.open("/var/local/verified", os.O_RDWR | os.O_CREAT | os.O_DIRECT | os.O_DSYNC)


def content(number):
    return number.to_bytes(8) * (BLOCK_BYTES // 8)


def read(number):
    if os.preadv(file, [buffer], number % BLOCKS * BLOCK_BYTES) != BLOCK_BYTES:
        sys.exit(f"DAMAGED: block {number % BLOCKS} is missing")
    return buffer[:]


def verify(number):
    if read(number) != content(number):
        sys.exit(f"DAMAGED: expected write {number}, found {int.from_bytes(buffer[:8])}")


def write(number):
    buffer[:] = content(number)
    os.pwrite(file, buffer, number % BLOCKS * BLOCK_BYTES)


def echo(connection):
    with connection:
        while data := connection.recv(100):
            connection.sendall(data)


def serve(server):
    while True:
        start_new_thread(echo, (server.accept()[0],))


def obey():
    for line in sys.stdin:
        command, _, text = line.strip().partition(" ")
        if command == "reset":
            os.sync()
        path, text = ("/proc/sysrq-trigger", "b") if command == "reset" else ("/dev/ttyS0", text + "\n")
        os.write(os.open(path, os.O_WRONLY | os.O_NOCTTY), text.encode())


if os.fstat(file).st_size == 0:
    for number in range(BLOCKS):
        write(number)
number = max(int.from_bytes(read(block)[:8]) for block in range(BLOCKS))
for earlier in range(number - BLOCKS + 1, number + 1):
    verify(earlier)
start_new_thread(serve, (socket.create_server(("", 7000)),))
start_new_thread(obey, ())
print(number, flush=True)
while True:
    number += 1
    verify(number - BLOCKS)
    write(number)
    if number % 16 == 0:
        print(number, flush=True)
    time.sleep(0.2)
