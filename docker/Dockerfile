# Adds rmw_shoal to an image that has ROS 2 in /opt/ros/$ROS_DISTRO. Run this in the root of the repository:
#   docker build -f docker/Dockerfile --build-arg BASE=ros:jazzy-ros-core -t my_robot .
ARG BASE=ros:jazzy-ros-core
ARG RUST=rust:1.100-slim

FROM ${RUST} AS rust

FROM ${BASE} AS build
USER root
COPY --from=rust /usr/local/rustup /usr/local/rustup
COPY --from=rust /usr/local/cargo /usr/local/cargo
ENV RUSTUP_HOME=/usr/local/rustup CARGO_HOME=/usr/local/cargo PATH=/usr/local/cargo/bin:$PATH
SHELL ["/bin/bash", "-c"]
WORKDIR /rmw_shoal
# ON adds the Zenoh bridge.
ARG SHOAL_WITH_BRIDGE=OFF
# Docker keeps the installed compilers until one of these files changes.
COPY Cargo.toml ./
COPY packaging/check packaging/
RUN source "/opt/ros/${ROS_DISTRO:?the base image has to set it}/setup.bash" && packaging/check --install cmake
COPY . .
RUN source "/opt/ros/$ROS_DISTRO/setup.bash" \
    && cmake -S . -B /build -DCMAKE_INSTALL_PREFIX="/opt/ros/$ROS_DISTRO" \
    && cmake --build /build \
    && cmake --install /build --prefix /staged

FROM ${BASE}
COPY --from=build /staged /opt/ros/${ROS_DISTRO}
ENV RMW_IMPLEMENTATION=rmw_shoal
