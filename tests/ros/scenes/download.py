"""A TCP transfer that competes for a link. Arguments: `serve` or `fetch`, the address of the server, and seconds."""
import socket
import sys
import time

PORT = 5001


def serve(address: str, seconds: float) -> None:
    with socket.create_server((address, PORT)) as server:
        print("true", flush=True)
        connection, _ = server.accept()
        end = time.monotonic() + seconds
        with connection:
            while time.monotonic() < end:
                connection.sendall(bytes(1 << 14))


def fetch(address: str, seconds: float) -> None:
    with socket.create_connection((address, PORT), timeout=seconds) as connection:
        while connection.recv(1 << 20):
            pass


if __name__ == "__main__":
    {"serve": serve, "fetch": fetch}[sys.argv[1]](sys.argv[2], float(sys.argv[3]))
