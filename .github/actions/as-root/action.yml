name: Test as root
description: Runs a test command as root, with cached dependencies.

inputs:
  run:
    description: The command.
    required: true

runs:
  using: composite
  steps:
    # The lints and the instruction counts depend on the version of Rust.
    - shell: bash
      run: |
        rustup toolchain install "$(cat xtask/pins/rust-version)" --profile minimal --component clippy,rustfmt
        rustup default "$(cat xtask/pins/rust-version)"
    - uses: Swatinem/rust-cache@v2
    # The tests of containers, hosts and Debian packages need root.
    - shell: bash
      env:
        COMMAND: ${{ inputs.run }}
      run: |
        # The cases of rootless containers make user namespaces as other users.
        sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
        sudo git config --system --add safe.directory "$PWD"
        sudo --preserve-env=CI env "PATH=$PATH" "RUSTUP_HOME=$HOME/.rustup" "CARGO_HOME=$HOME/.cargo" sh -c "$COMMAND"
    # The runner's user saves the cache. It is only for cargo's own folders: of the others, it would keep empty remains.
    - shell: bash
      run: |
        sudo chown -R "$USER" target "$HOME/.cargo"
        if [ -d target/site/html ]; then mv target/site/html "$RUNNER_TEMP/site"; fi
        find target -mindepth 1 -maxdepth 1 -type d ! -name debug ! -name release -exec rm -rf {} +
