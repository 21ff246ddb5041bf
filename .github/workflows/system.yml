# The tests of whole systems that .ci/run leaves out. They run whenever their code changes, and in .ci/full.
name: System tests

on:
  push:
    paths:
      - .ci/expected-failures.txt
      - Cargo.lock
      - bench/rclpy/**
      - bench/harness/**
      - bench/src/**
      - packaging/systemd/**
      - tests/ros/combinations/**
      - tests/ros/combine.py
      - tests/ros/deploy.py
      - tests/ros/deployment/**
      - tests/ros/hosts.py
      - tests/ros/scenes/**
      - tests/ros/soak.py
      - tests/ros/support/**
      - tools/bridges/**
      - xtask/src/**
  workflow_dispatch:

permissions:
  contents: read

jobs:
  system:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/as-root
        with:
          run: cargo xtask test hosts combinations systemd soak scale --strict
