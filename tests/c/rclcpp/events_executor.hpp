// The events executor of rclcpp. Humble has none, so the default executor takes its part there.
#pragma once

#if __has_include(<rclcpp/experimental/executors/events_executor/events_executor.hpp>)
#include <rclcpp/experimental/executors/events_executor/events_executor.hpp>
using EventsExecutor = rclcpp::experimental::executors::EventsExecutor;
#else
#include <rclcpp/executors/single_threaded_executor.hpp>
using EventsExecutor = rclcpp::executors::SingleThreadedExecutor;
#endif
