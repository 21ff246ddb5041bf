"""Content filters, for which Jazzy's rclpy has no call."""
import ctypes

from rclpy.subscription import Subscription


class FilterOptions(ctypes.Structure):
    """rmw_subscription_content_filter_options_t without parameters."""
    _fields_ = [("expression", ctypes.c_char_p), ("parameters", ctypes.c_size_t * 7)]


def set_filter(subscription: Subscription, expression: str) -> None:
    """An empty expression removes the filter."""
    from shoal import _library

    handle = _library.rcl_handle("rcl_subscription_get_rmw_handle", subscription)
    _library.call("rmw_subscription_set_content_filter", handle, ctypes.byref(FilterOptions(expression.encode())))
