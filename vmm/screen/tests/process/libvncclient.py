"""Usage: libvncclient.py SOCKET ENCODING

A viewer whose protocol and decoders are those of LibVNCClient. It types "a" and clicks the top left corner. Then it reads
paths of files with RGB pixels from its input, and prints each path as soon as its screen equals that file.
"""

import ctypes
import signal
import sys
from pathlib import Path


class Client(ctypes.Structure):
    """The first fields of rfbClient."""

    _fields_ = [("pixels", ctypes.c_void_p), ("width", ctypes.c_int), ("height", ctypes.c_int)]

    def rgb(self) -> bytearray:
        pixels = bytearray(ctypes.string_at(self.pixels, self.width * self.height * 4))
        del pixels[3::4]
        return pixels


def main(socket: str, encoding: str) -> None:
    signal.alarm(20)
    library = ctypes.CDLL("libvncclient.so.1")
    ctypes.c_int8.in_dll(library, "rfbEnableClientLogging").value = 0
    library.rfbGetClient.restype = ctypes.POINTER(Client)
    library.rfbInitClient.restype = library.HandleRFBServerMessage.restype = ctypes.c_int8
    client = library.rfbGetClient(8, 3, 4)
    arguments = (ctypes.c_char_p * 5)(b"viewer", b"-encodings", encoding.encode(), socket.encode())
    assert library.rfbInitClient(client, ctypes.byref(ctypes.c_int(4)), arguments)
    for is_down in (1, 0):
        library.SendKeyEvent(client, ord("a"), is_down)
        library.SendPointerEvent(client, 0, 0, is_down)
    for line in sys.stdin:
        expected = Path(line.strip()).read_bytes()
        while client.contents.rgb() != expected:
            assert library.HandleRFBServerMessage(client)
        # As Remmina does for its window. The library then requests no updates until it has the response.
        library.SendExtDesktopSize(client, 500, 400)
        print(line, end="", flush=True)


main(*sys.argv[1:])
