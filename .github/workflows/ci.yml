name: CI

on:
  push:
  pull_request:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          # The stage `mixed` builds older commits.
          fetch-depth: 0
          persist-credentials: false
      # The tests of containers, hosts and Debian packages need root.
      - run: |
          sudo git config --system --add safe.directory "$PWD"
          sudo --preserve-env=CI env "PATH=$PATH" "RUSTUP_HOME=$HOME/.rustup" "CARGO_HOME=$HOME/.cargo" .ci/run

  # No wheel has rclcpp, message_filters or the transport packages, so .ci/run has to skip their cases.
  rclcpp:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      matrix:
        distro: [jazzy, kilted]
    container:
      image: ros:${{ matrix.distro }}-ros-base
      options: --shm-size=4g
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: |
          # shellcheck source=/dev/null
          source "/opt/ros/$ROS_DISTRO/setup.bash"
          apt-get -q update
          apt-get -q install -y --no-install-recommends \
            "ros-$ROS_DISTRO-"{image-transport,point-cloud-transport,message-filters,test-msgs}
          packaging/check --install deb
          packaging/check --install colcon
          # The cases load the transport plugins from the installed workspace.
          CARGO_TARGET_DIR="$PWD/target" SHOAL_WITH_BRIDGE=OFF colcon build --packages-up-to rmw_shoal
          # shellcheck source=/dev/null
          source install/setup.bash
          cargo xtask test rclcpp --strict

  debian-packages:
    if: github.ref_type == 'tag'
    needs: [checks, rclcpp]
    runs-on: ubuntu-24.04
    strategy:
      matrix:
        distro: [jazzy, kilted]
    container: ros:${{ matrix.distro }}-ros-base
    steps:
      - uses: actions/checkout@v4
      - run: |
          # shellcheck source=/dev/null
          source "/opt/ros/$ROS_DISTRO/setup.bash"
          packaging/check --install deb
          SHOAL_WITH_BRIDGE=OFF cargo xtask package
          cargo xtask package --bridge
      - uses: actions/upload-artifact@v4
        with:
          name: debian-${{ matrix.distro }}
          path: target/packages/*.deb
          if-no-files-found: error

  wheels-and-source:
    if: github.ref_type == 'tag'
    needs: [checks, rclcpp]
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - run: |
          cargo xtask package --source
          python3 -m venv .venv
          for distro in jazzy kilted; do
            ROS_DISTRO=$distro SHOAL_WITH_BRIDGE=OFF .venv/bin/pip wheel --no-deps --wheel-dir target/packages .
          done
          .venv/bin/pip wheel --no-deps --wheel-dir target/packages ./packaging/bridge
      - uses: actions/upload-artifact@v4
        with:
          name: wheels-and-source
          path: |
            target/packages/*.whl
            target/packages/*.tar.gz
          if-no-files-found: error
