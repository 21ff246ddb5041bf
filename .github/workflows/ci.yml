name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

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
          persist-credentials: false
      - uses: ./.github/actions/as-root
        with:
          run: .ci/run
      # The stage `site` has built the manual.
      - uses: actions/upload-pages-artifact@v3
        with:
          path: ${{ runner.temp }}/site

  # The README's commands as a user of Ubuntu runs them: without root, and with the runner's Python and Rust.
  readme:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: cargo xtask demo
      - run: cargo xtask test

  full:
    if: github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/as-root
        with:
          run: .ci/full

  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-deny@0.19.0
      - run: cargo deny --workspace --locked check bans licenses sources
      # A new advisory must not fail an unrelated change.
      - if: github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: cargo deny --workspace --locked check advisories

  newest-rust:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: |
          rustup update stable && rustup default stable
          cargo xtask ros
          RUSTFLAGS="-D warnings" cargo check --workspace --all-targets

  long:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/as-root
        with:
          run: cargo xtask test --long --strict

  virtual-machine:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/as-root
        with:
          run: cargo xtask test vm --strict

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

  # PyPI has neither Humble nor Lyrical nor arm64, and no wheel has rclcpp, message_filters or the transport packages. So
  # each distribution is also tested and packaged in ROS's own image, on both CPUs.
  distribution:
    runs-on: ${{ matrix.arch == 'arm64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        distro: [humble, jazzy, kilted, lyrical]
        arch: [amd64, arm64]
    container:
      image: ros:${{ matrix.distro }}-ros-base
      options: --shm-size=4g
    env:
      SHOAL_WITH_BRIDGE: "OFF"
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: dtolnay/rust-toolchain@stable
      - name: Install the tools
        run: |
          # shellcheck source=/dev/null
          source "/opt/ros/$ROS_DISTRO/setup.bash"
          # A ROS package works only with those of the same sync, and the image may be older.
          apt-get -q update && apt-get -q dist-upgrade -y
          apt-get -q install -y --no-install-recommends \
            "ros-$ROS_DISTRO-"{image-transport,point-cloud-transport,message-filters,rmw-cyclonedds-cpp,test-msgs}
          packaging/check --install deb
          packaging/check --install colcon
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cargo/registry
            target/release
          key: ${{ matrix.distro }}-${{ matrix.arch }}-${{ hashFiles('Cargo.lock', 'Cargo.toml') }}
          restore-keys: ${{ matrix.distro }}-${{ matrix.arch }}-
      - name: Build with colcon, and test
        run: |
          # shellcheck source=/dev/null
          source "/opt/ros/$ROS_DISTRO/setup.bash"
          RMW_IMPLEMENTATION=rmw_shoal CARGO_TARGET_DIR="$PWD/target" colcon build --packages-up-to rmw_shoal
          # The cases load the transport plugins from the installed workspace.
          # shellcheck source=/dev/null
          source install/setup.bash
          cargo xtask test rclcpp demo --strict
          cargo xtask cases --only smoke,an_image_arrives,completion_,credit_,work_is_shared,echo_waits
      # The job `checks` runs these on amd64.
      - name: Run the default tests
        if: matrix.arch == 'arm64' && (matrix.distro == 'jazzy' || matrix.distro == 'humble')
        env:
          SHOAL_TEST_FULL_SIZE: "1"
        run: |
          # shellcheck source=/dev/null
          source "/opt/ros/$ROS_DISTRO/setup.bash"
          cargo xtask test
      - name: Build the Debian packages
        env:
          PIP_NO_INDEX: "1"
        run: |
          # shellcheck source=/dev/null
          source "/opt/ros/$ROS_DISTRO/setup.bash"
          cargo xtask package
          cargo xtask package --bridge
      - uses: actions/upload-artifact@v4
        with:
          name: debian-${{ matrix.distro }}-${{ matrix.arch }}
          path: target/packages/*.deb
          if-no-files-found: error

  # Installs the packages in images without Rust, and runs the example. Then nodes of every pair of distributions share a
  # domain, each in its own container.
  pairs:
    needs: distribution
    runs-on: ${{ matrix.arch == 'arm64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    strategy:
      fail-fast: false
      matrix:
        arch: [amd64, arm64]
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: debian-*-${{ matrix.arch }}
          path: packages
      - run: |
          distros=(humble jazzy kilted lyrical)
          for distro in "${distros[@]}"; do
            docker build --tag "shoal:$distro" --file - "packages/debian-$distro-${{ matrix.arch }}" <<END
          FROM ros:$distro-ros-core
          COPY . /packages
          RUN apt-get -q update && apt-get -q dist-upgrade -y && apt-get -q install -y /packages/*.deb ros-$distro-test-msgs
          ENV RMW_IMPLEMENTATION=rmw_shoal PYTHONUNBUFFERED=1
          END
          done
          container=(docker run --rm --ipc=host --env SHOAL_DIR --volume "$PWD:/shoal:ro")
          node=(python3 /shoal/tests/ros/neighbour.py)
          for server in "${distros[@]}"; do
            "${container[@]}" "shoal:$server" shoal bridge --version
            "${container[@]}" "shoal:$server" timeout 60 python3 /shoal/examples/hello.py
            for client in "${distros[@]}"; do
              echo "a $client client of a $server server"
              sudo timeout 300 python3 tests/ros/run.py distributions share_a_domain \
                "${container[@]}" "shoal:$server" "${node[@]}" -- "${container[@]}" "shoal:$client" "${node[@]}"
            done
          done

  # There are no wheels for arm64, because PyPI has no ROS 2 for it.
  wheels-and-source:
    if: github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    # A wheel needs the C library that it was built with, or a newer one.
    container: ubuntu:22.04
    timeout-minutes: 60
    steps:
      # Without git, the checkout would have no commit to pack.
      - run: apt-get -q update && apt-get -q install -y --no-install-recommends ca-certificates curl git
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: dtolnay/rust-toolchain@stable
      - run: |
          git config --global --add safe.directory "$PWD"
          packaging/check --install
          cargo xtask package --source
          python3 -m venv .venv
          for distro in jazzy kilted; do
            ROS_DISTRO=$distro SHOAL_WITH_BRIDGE=OFF .venv/bin/pip wheel --no-deps --wheel-dir target/packages .
          done
          .venv/bin/pip wheel --no-deps --wheel-dir target/packages ./packaging/bridge
          .venv/bin/pip install "$(echo target/packages/rmw_shoal-*+jazzy-*.whl)[ros]"
          RMW_IMPLEMENTATION=rmw_shoal timeout 60 .venv/bin/python examples/hello.py
      - uses: actions/upload-artifact@v4
        with:
          name: wheels-and-source
          path: |
            target/packages/*.whl
            target/packages/*.tar.gz
          if-no-files-found: error

  release:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    needs: [checks, full, dependencies, pairs, wheels-and-source]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: "{debian-*,wheels-and-source}"
          merge-multiple: true
      - run: |
          sha256sum -- *.deb *.whl *.tar.gz >SHA256SUMS
          gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes
          gh release upload "$GITHUB_REF_NAME" --clobber ./*
