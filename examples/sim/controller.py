"""Balances the pole, and moves the cart to the planner's goal. Its callbacks run in several threads."""
import contextlib

import rclpy
from rclpy.callback_groups import ReentrantCallbackGroup
from rclpy.executors import MultiThreadedExecutor
from rclpy.node import Node
from sensor_msgs.msg import JointState
from std_msgs.msg import Float64


class Controller(Node):
    def __init__(self) -> None:
        super().__init__("controller")
        self.goal = 0.0
        group = ReentrantCallbackGroup()
        self.create_subscription(Float64, "goal", self.set_goal, 1, callback_group=group)
        self.create_subscription(JointState, "joint_states", self.control, 1, callback_group=group)
        self.forces = self.create_publisher(Float64, "force", 1)

    def set_goal(self, goal: Float64) -> None:
        self.goal = goal.data

    def control(self, state: JointState) -> None:
        cart, angle = state.position
        speed, turning = state.velocity
        self.forces.publish(Float64(data=40 * angle + 10 * turning + 2 * (cart - self.goal) + 3 * speed))


def main() -> None:
    rclpy.init()
    try:
        rclpy.spin(Controller(), MultiThreadedExecutor(3))
    except Exception:
        # After a signal has shut rclpy down, any of its calls may raise an error.
        if rclpy.ok():
            raise


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main()
