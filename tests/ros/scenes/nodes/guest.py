"""Peers that come and go, for scenes/dds_churn.py."""
import os

import rclpy
from rclpy.executors import SingleThreadedExecutor
from support import ros
from support.ros import BasicTypes, Int32

from . import hear, tell


def visit(number: int) -> None:
    """A new participant with a node and a topic of new names reads the robot's state, commands it and calls it."""
    context = rclpy.Context()
    rclpy.init(context=context)
    node = ros.make_node(f"guest_{number}", context=context, start_parameter_services=True)
    executor = SingleThreadedExecutor(context=context)
    executor.add_node(node)
    state = ros.Inbox(Int32, "/state", ros.latched(), node=node)
    ros.Inbox(Int32, f"/guest_{number}/in", node=node)
    ros.publisher(Int32, f"/guest_{number}/out", node=node)
    ros.publisher(Int32, "/command", ros.latched(), node).publish(Int32(data=number))
    client = node.create_client(BasicTypes, "/double")
    patience = float(os.environ["PATIENCE"])
    assert client.wait_for_service(patience), "the robot's service does not appear"
    # Fast DDS drops a response if the server has not matched the client yet, so the call may have to be repeated.
    for _ in range(int(patience)):
        call = client.call_async(BasicTypes.Request(int32_value=number))
        executor.spin_until_future_complete(call, 1)
        if call.done() and state.got:
            break
    tell([state.got, call.result().int32_value if call.done() else None])
    hear()
    executor.shutdown()
    node.destroy_node()
    context.destroy()


def come_and_go() -> None:
    """Makes a visit for each number that the scene sends, and leaves at the next word."""
    while True:
        visit(hear())
        tell("gone")
