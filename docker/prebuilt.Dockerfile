# An image with a plugin that was built outside of Docker. `cargo xtask containers` prepares the build context.
ARG BASE=ros:jazzy-ros-core
FROM ${BASE}
COPY . /opt/rmw_shoal/
ENV PATH=/opt/rmw_shoal/bin:${PATH} \
    LD_LIBRARY_PATH=/opt/rmw_shoal/lib \
    RMW_IMPLEMENTATION=rmw_shoal
