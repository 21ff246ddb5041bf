"""Arrays that lie in the shared memory of a publisher."""
import ctypes
import functools
import operator
from typing import Any

from ._library import check, quick
from ._memory import Array, in_place

#: Few messages have more long arrays. Then a second call asks about all.
_ROOM = 4
_Arrays = Array * _ROOM


class _Hold:
    """Memory that stays as it is until no Python object refers to it any more."""

    __slots__ = ("pointer", "_release")

    def __init__(self, release: Any) -> None:
        #: The shoal_hold_t.
        self.pointer = ctypes.c_void_p()
        self._release = functools.partial(release, self.pointer)

    #: A signal handler may raise at the start of any function in Python. Python would then ignore that, and the memory
    #: would be lost. No function in Python runs here: the property returns the partial, which calls the plugin.
    __del__ = property(operator.attrgetter("_release"))


class Taker:
    """Takes arrays out of C messages."""

    def __init__(self) -> None:
        self._ask = quick("shoal_message_arrays", ctypes.c_int, *[ctypes.c_void_p] * 2, ctypes.c_size_t,
                          ctypes.c_void_p)
        self._detach = quick("shoal_message_detach", ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)
        self._release = quick("shoal_hold_release", ctypes.c_int, ctypes.c_void_p)

    def detach(self, message: int) -> _Hold:
        """Empties the arrays that are in place in the message at this address. The result keeps their memory."""
        hold = _Hold(self._release)
        check(self._detach(message, ctypes.addressof(hold.pointer)))
        return hold

    def take_out(self, message: int) -> dict[str, Any]:
        """Takes the arrays that are in place out of the message at this address, and returns them by their paths."""
        count, arrays = ctypes.c_size_t(), _Arrays()
        check(self._ask(message, ctypes.addressof(arrays), _ROOM, ctypes.addressof(count)))
        if count.value == 0:
            return {}
        if count.value > _ROOM:
            arrays = (Array * count.value)()
            check(self._ask(message, arrays, count, ctypes.addressof(count)))
        hold = self.detach(message)
        return {array.path.decode(): in_place(array.data, array.size, array.format.decode(), hold)
                for array in arrays[:count.value]}
