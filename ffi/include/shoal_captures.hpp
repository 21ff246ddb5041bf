/// \file shoal_captures.hpp
/// The functions of shoal_captures.h for C++17, which describes each in full. Failures are exceptions of the type
/// shoal::Error.
#ifndef SHOAL_CAPTURES_HPP_
#define SHOAL_CAPTURES_HPP_

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "shoal.hpp"
#include "shoal_captures.h"

namespace shoal
{

namespace detail
{

/// Lets one thread at a time use an object, and throws in a second one. Unlike a mutex, it lets the object move.
class Turn
{
public:
  Turn() = default;
  Turn(Turn &&) noexcept {}
  Turn & operator=(Turn &&) noexcept { return *this; }

  void lock()
  {
    if (is_taken_.exchange(true)) {
      RCUTILS_SET_ERROR_MSG("another thread uses this handle; let the threads take turns");
      throw Error(RMW_RET_ERROR);
    }
  }

  void unlock() { is_taken_ = false; }

private:
  std::atomic<bool> is_taken_{false};
};

}  // namespace detail

/// Records topics to a bag until close(), or as long as it lives.
class Recorder
{
public:
  /// `arguments` are topics and options of `shoal record`; see shoal_recorder_create().
  Recorder(const std::string & folder, const std::vector<std::string> & arguments)
  {
    std::vector<const char *> texts;
    for (const std::string & argument : arguments) {
      texts.push_back(argument.c_str());
    }
    recorder_.reset(shoal_recorder_create(folder.c_str(), texts.data(), texts.size()));
    check(recorder_ ? RMW_RET_OK : RMW_RET_ERROR);
  }

  /// Waits until the disk has everything that was sent; without a budget, for ever. Returns SHOAL_READY when it has,
  /// and else SHOAL_TIMED_OUT or SHOAL_INTERRUPTED. Dropped messages and topics that failed do not count, and the
  /// budget must cover a whole flush; see shoal_recorder_flush().
  [[nodiscard]] shoal_outcome_t flush(std::optional<std::chrono::nanoseconds> budget = std::nullopt)
  {
    const std::lock_guard<detail::Turn> turn(turn_);
    const rmw_time_t time = budget ? span(*budget) : rmw_time_t{};
    shoal_outcome_t outcome = SHOAL_READY;
    check(shoal_recorder_flush(recorder_.get(), budget ? &time : nullptr, &outcome));
    return outcome;
  }

  /// Leaves out the messages that are sent after this call.
  void pause() { tell(shoal_recorder_pause); }

  /// Goes on after a pause.
  void resume() { tell(shoal_recorder_resume); }

  /// Writes the newest messages to the next file. Needs the option "--snapshot".
  void snapshot() { tell(shoal_recorder_snapshot); }

  /// Closes the file and begins the next one.
  void split() { tell(shoal_recorder_split); }

  /// Closes the bag as the destructor does, but throws when the recording has failed or has lost messages. Closing it
  /// again does nothing. While another thread uses the recorder, it throws and the recording goes on.
  void close()
  {
    const std::lock_guard<detail::Turn> turn(turn_);
    if (recorder_) {
      check(shoal_recorder_destroy(recorder_.release()));
    }
  }

private:
  void tell(rmw_ret_t (*command)(const shoal_recorder_t *))
  {
    const std::lock_guard<detail::Turn> turn(turn_);
    check(command(recorder_.get()));
  }

  static void destroy(shoal_recorder_t * recorder)
  {
    if (shoal_recorder_destroy(recorder) != RMW_RET_OK) {
      rcutils_reset_error();
    }
  }

  std::unique_ptr<shoal_recorder_t, void (*)(shoal_recorder_t *)> recorder_{nullptr, destroy};
  detail::Turn turn_;
};

/// Reads a capture file from its beginning on, also while it is written.
class Follower
{
public:
  /// Throws when the file cannot be opened or is no capture.
  explicit Follower(const std::string & path) : follower_(shoal_follower_create(path.c_str()), shoal_follower_destroy)
  {
    check(follower_ ? RMW_RET_OK : RMW_RET_ERROR);
  }

  /// Waits for the next message; without a budget, for ever. Returns SHOAL_READY when message() has it, and else why
  /// there is none; see shoal_follower_next().
  [[nodiscard]] shoal_outcome_t next(std::optional<std::chrono::nanoseconds> budget = std::nullopt)
  {
    const std::lock_guard<detail::Turn> turn(turn_);
    const rmw_time_t time = budget ? span(*budget) : rmw_time_t{};
    shoal_outcome_t outcome = SHOAL_READY;
    message_ = {};
    check(shoal_follower_next(follower_.get(), budget ? &time : nullptr, &message_, &outcome));
    return outcome;
  }

  /// Returns what the last next() has found; zeros if it found nothing. It is valid until the following next().
  const shoal_captured_message_t & message() const { return message_; }

private:
  std::unique_ptr<shoal_follower_t, rmw_ret_t (*)(shoal_follower_t *)> follower_;
  shoal_captured_message_t message_{};
  detail::Turn turn_;
};

}  // namespace shoal

#endif  // SHOAL_CAPTURES_HPP_
