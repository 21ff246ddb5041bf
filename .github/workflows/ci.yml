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
      # The stage `site` has built the manual.
      - uses: actions/upload-pages-artifact@v3
        with:
          path: target/site/html

  publish-site:
    if: github.event_name == 'push' && github.ref == format('refs/heads/{0}', github.event.repository.default_branch)
    needs: checks
    runs-on: ubuntu-24.04
    concurrency: pages
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v4

  # PyPI has neither Humble nor Lyrical, and no wheel has rclcpp, message_filters or the transport packages. So each
  # distribution is also tested and packaged in ROS's own image.
  distribution:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        distro: [humble, jazzy, kilted, lyrical]
    container:
      image: ros:${{ matrix.distro }}-ros-base
      options: --shm-size=4g
    env:
      SHOAL_WITH_BRIDGE: "OFF"
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install the tools
        run: |
          # shellcheck source=/dev/null
          source "/opt/ros/$ROS_DISTRO/setup.bash"
          apt-get -q update
          apt-get -q install -y --no-install-recommends \
            "ros-$ROS_DISTRO-"{image-transport,point-cloud-transport,message-filters,test-msgs}
          packaging/check --install deb
          packaging/check --install colcon
      - name: Build with colcon, and test
        run: |
          # shellcheck source=/dev/null
          source "/opt/ros/$ROS_DISTRO/setup.bash"
          CARGO_TARGET_DIR="$PWD/target" colcon build --packages-up-to rmw_shoal
          # The cases load the transport plugins from the installed workspace.
          # shellcheck source=/dev/null
          source install/setup.bash
          cargo xtask test rclcpp demo --strict
          cargo xtask cases --only smoke,an_image_arrives,completion_,credit_,work_is_shared,echo_waits
      - name: Build the Debian packages, and run the example on them
        run: |
          # shellcheck source=/dev/null
          source "/opt/ros/$ROS_DISTRO/setup.bash"
          cargo xtask package
          cargo xtask package --bridge
          apt-get -q install -y ./target/packages/*.deb
          shoal bridge --version
          RMW_IMPLEMENTATION=rmw_shoal timeout 60 python3 examples/hello.py
      - uses: actions/upload-artifact@v4
        with:
          name: debian-${{ matrix.distro }}
          path: target/packages/*.deb
          if-no-files-found: error

  # Nodes of every pair of distributions in one domain, each in its own container.
  pairs:
    needs: distribution
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: debian-*
          path: packages
      - run: |
          distros=(humble jazzy kilted lyrical)
          for distro in "${distros[@]}"; do
            docker build --tag "shoal:$distro" --file - "packages/debian-$distro" <<END
          FROM ros:$distro-ros-base
          COPY . /packages
          RUN apt-get -q update && apt-get -q install -y /packages/*.deb ros-$distro-test-msgs
          ENV RMW_IMPLEMENTATION=rmw_shoal PYTHONUNBUFFERED=1
          END
          done
          container=(docker run --rm --ipc=host --env SHOAL_DIR --volume "$PWD:/shoal:ro")
          node=(python3 /shoal/tests/ros/neighbour.py)
          for server in "${distros[@]}"; do
            for client in "${distros[@]}"; do
              echo "a $client client of a $server server"
              sudo timeout 300 python3 tests/ros/distributions.py \
                "${container[@]}" "shoal:$server" "${node[@]}" -- "${container[@]}" "shoal:$client" "${node[@]}"
            done
          done

  wheels-and-source:
    if: github.ref_type == 'tag'
    needs: [checks, pairs]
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
