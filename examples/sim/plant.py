"""Simulates a cart-pole with MuJoCo for some seconds, on an ordinary timer of 100 Hz. Fails if the pole falls."""
import os
import sys
import time

import rclpy
from sensor_msgs.msg import JointState
from std_msgs.msg import Float64

MODEL = """
<mujoco>
  <option timestep="0.01"/>
  <default><geom contype="0"/></default>
  <worldbody>
    <body>
      <joint name="cart" type="slide" axis="1 0 0"/>
      <geom type="box" size="0.2 0.1 0.05" mass="1"/>
      <body>
        <joint name="pole" type="hinge" axis="0 1 0"/>
        <geom type="capsule" fromto="0 0 0 0 0 1" size="0.02" mass="0.1"/>
      </body>
    </body>
  </worldbody>
  <actuator><motor joint="cart"/></actuator>
</mujoco>"""


def main(seconds: float) -> int:
    os.environ["MUJOCO_GL"] = "disable"  # Nothing is drawn.
    import mujoco
    model = mujoco.MjModel.from_xml_string(MODEL)
    data = mujoco.MjData(model)
    data.qpos[1] = 0.1

    rclpy.init()
    node = rclpy.create_node("plant")
    states = node.create_publisher(JointState, "joint_states", 1)

    def push(force: Float64) -> None:
        data.ctrl[0] = force.data

    def step() -> None:
        mujoco.mj_step(model, data)
        state = JointState(name=["cart", "pole"], position=data.qpos.tolist(), velocity=data.qvel.tolist())
        state.header.stamp = node.get_clock().now().to_msg()
        states.publish(state)

    node.create_subscription(Float64, "force", push, 1)
    try:
        while not node.count_publishers("force"):
            time.sleep(0.05)
        node.create_timer(model.opt.timestep, step)
        while rclpy.ok() and data.time < seconds and abs(data.qpos[1]) < 1:
            rclpy.spin_once(node)
    except Exception:
        # After a signal has shut rclpy down, any of its calls may raise an error.
        if rclpy.ok():
            raise
        sys.exit("interrupted")
    has_fallen = abs(data.qpos[1]) >= 1
    print(f"after {data.time:.2f} s the cart is at {data.qpos[0]:+.9f} m, and the pole",
          "has fallen" if has_fallen else "stands")
    return int(has_fallen)


if __name__ == "__main__":
    try:
        sys.exit(main(float(sys.argv[1])))
    except KeyboardInterrupt:
        sys.exit("interrupted")
