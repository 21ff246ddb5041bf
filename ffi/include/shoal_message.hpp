/// \file shoal_message.hpp
/// LentMessage, the zero-copy message of earlier releases. New programs use ZeroCopyMessage of shoal_zero_copy.hpp.
#ifndef SHOAL_MESSAGE_HPP_
#define SHOAL_MESSAGE_HPP_

#include <rcutils/logging_macros.h>

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>

#include "shoal.hpp"
#include "shoal_zero_copy.hpp"

namespace shoal
{

namespace detail
{

/// How many elements the array has according to the other fields of a point cloud, an image or a grid. Empty if these
/// fields are not set, and for other types.
template <typename MessageT>
auto described_size(const MessageT & cloud, int) -> decltype(void(cloud.point_step), std::optional<size_t>())
{
  if (cloud.point_step == 0) {
    return std::nullopt;
  }
  const size_t row = size_t{cloud.width} * cloud.point_step;
  return row == 0 ? 0 : cloud.height * std::max<size_t>(row, cloud.row_step);
}

template <typename MessageT>
auto described_size(const MessageT & image, int) -> decltype(void(image.step + image.width), std::optional<size_t>())
{
  if (image.step == 0) {
    return std::nullopt;
  }
  return size_t{image.height} * image.step;
}

template <typename MessageT>
auto described_size(const MessageT & grid, int) -> decltype(void(grid.info.resolution), std::optional<size_t>())
{
  if (grid.info.resolution == 0) {
    return std::nullopt;
  }
  return size_t{grid.info.width} * grid.info.height;
}

template <typename MessageT>
std::optional<size_t> described_size(const MessageT &, long)
{
  return std::nullopt;
}

}  // namespace detail

/// A message whose array `data` is written where subscriptions read it. On another RMW the array is on the heap.
///
/// data() and size() access the array, the *frame*, and `->` accesses all other fields. `*message` is the whole
/// message, to publish it any number of times. After the first publish the frame cannot be changed. resize() provides
/// the next one, and the other fields stay as they are.
///
/// `message->data` is a second array: an ordinary vector, which starts empty. Once it is filled, for example by
/// pcl::toROSMsg(), it is the array of the message until the next resize(), and is copied.
///
/// This class cannot see what the user does to that vector. So `*` throws std::logic_error where the user may mean
/// either array: the vector was filled while the frame has unpublished elements, or the vector may have been emptied in
/// order to publish no elements. In a ZeroCopyMessage, `->data` does not compile.
template <typename MessageT>
class LentMessage
{
public:
  using Array = decltype(MessageT::data);
  using Element = typename Array::value_type;

  /// Makes a message whose array has `size` elements.
  LentMessage(std::shared_ptr<const rmw_publisher_t> publisher, size_t size) : publisher_(std::move(publisher))
  {
    ordinary().clear();
    resize(size);
  }

  /// The fields, of which `data` is empty until the user fills it.
  MessageT * operator->()
  {
    observe();
    is_exposed_ = true;
    return fields_.get();
  }

  /// The whole message. The reference is valid until the next call of a function of this object.
  const MessageT & operator*()
  {
    observe();
    if (uses_vector_) {
      check_vector();
    } else if (frame_->is_lost()) {
      throw std::runtime_error("the array of a zero-copy message was lost in a failed publish: resize() and write it");
    } else {
      check_frame();
      fill();
      *shown_fields_ = *fields_;
    }
    shown_ = uses_vector_ ? Shown::Vector : Shown::Frame;
    is_written_ = false;
    is_exposed_ = false;
    return whole();
  }

  /// Returns an iterator that is made of the message and the name of a field, such as
  /// `cloud.iterator<sensor_msgs::PointCloud2Iterator<float>>("x")`. Describe the fields of the cloud before.
  template <typename IteratorT>
  IteratorT iterator(const std::string & field)
  {
    observe();
    if (!uses_vector_ && is_sent()) {
      check_frame_is_not_emptied();
      move_to_new_frame(frame_->array().size());
      fill();
    }
    data();
    // The iterator gets the address of the elements, and nothing with which it could free them.
    return IteratorT(const_cast<MessageT &>(whole()), field);
  }

  /// The first element of the array. It is arbitrary until it is written. NULL after the message was published, unless
  /// its publisher got only a copy or an ordinary array, or runs on another RMW.
  Element * data()
  {
    if (size() == 0) {
      return nullptr;
    }
    if (uses_vector_) {
      return ordinary().data();
    }
    forget_previous();
    if (!is_written_) {
      watch_vector();
    }
    is_written_ = true;
    is_exposed_ = false;
    return frame_->array().data();
  }

  /// The number of elements at data().
  size_t size()
  {
    observe();
    return uses_vector_ || is_sent() ? ordinary().size() : frame_->array().size();
  }

  /// Changes the number of elements. Those that were written stay, so a filter can ask for the most that it may need
  /// and then shorten the array, which copies nothing.
  ///
  /// After `*message` this begins a new frame, whose elements at data() are arbitrary until they are written. If the
  /// message is published without a call of data() or iterator(), it has the elements of the last frame.
  void resize(size_t size)
  {
    observe();
    const bool has_new_vector = uses_vector_ && is_exposed_;
    if (uses_vector_) {
      take_ordinary(size);
    }
    const bool must_move = is_sent() || (can_borrow_ && !frame_->has_room_for(size));
    is_written_ = is_written_ && size > 0;
    is_exposed_ = is_exposed_ && !frame_->array().empty();
    shown_ = Shown::Nothing;
    was_described_ = false;
    watch_vector();
    if (must_move) {
      move_to_new_frame(size);
    }
    set_size(size);
    if (is_written_ || (has_new_vector && inherited_ > size_t{0})) {
      fill();
    }
  }

private:
  enum class Shown { Nothing, Frame, Vector };

  Array & ordinary() { return fields_->data; }

  const MessageT & whole() { return uses_vector_ ? *fields_ : frame_->with(*fields_); }

  bool is_sent() const { return shown_ != Shown::Nothing && frame_->is_sent(); }

  std::optional<size_t> described_size() const { return detail::described_size(*fields_, 0); }

  bool vector_has_only_zeros()
  {
    const Element zero{};
    return std::all_of(ordinary().begin(), ordinary().end(), [&zero](const Element & element) {
      return std::memcmp(&element, &zero, sizeof(Element)) == 0;
    });
  }

  /// Notes what the user has done through `->` since the last call of a function of this object.
  void observe()
  {
    uses_vector_ = uses_vector_ || !ordinary().empty();
    was_described_ = was_described_ || described_size() > size_t{0};
  }

  /// Gives the empty vector some memory. A swap or a move then shows in its capacity, even if the vector stays empty.
  void watch_vector()
  {
    ordinary().reserve(1);
    capacity_ = ordinary().capacity();
  }

  /// Throws if the user may have filled the vector in order to resize the frame, or to append to it.
  void check_vector()
  {
    if (ordinary().empty()) {
      return;
    }
    if (is_written_ || (shown_ == Shown::Frame && !frame_->array().empty() && vector_has_only_zeros())) {
      refuse_vector();
    }
    if (can_borrow_) {
      RCUTILS_LOG_WARN_ONCE_NAMED(
        "rmw_shoal",
        "a zero-copy message for %s is copied, because its ordinary vector was filled, for example by a "
        "PointCloud2Modifier: call resize() on the message before you write the elements",
        publisher_->topic_name);
    }
  }

  /// Throws if the user may have emptied the vector in order to publish no elements, except in the one case that looks
  /// like every ordinary use: the user has written the frame, and then used `->`.
  void check_frame()
  {
    check_frame_is_not_emptied();
    if (!is_exposed_ || frame_->array().empty()) {
      return;
    }
    const bool is_described = described_size() == frame_->array().size();
    if (!is_written_ && (!is_described || *fields_ == *shown_fields_)) {
      refuse_frame();
    }
    if (!is_described || !is_written_) {
      RCUTILS_LOG_WARN_ONCE_NAMED(
        "rmw_shoal",
        "a zero-copy message for %s is sent with the elements at message.data(), even if message->data was cleared: "
        "use shoal::ZeroCopyMessage, in which that mistake does not compile",
        publisher_->topic_name);
    }
  }

  /// Throws if the vector was replaced by an empty one, or if the other fields now describe an empty array.
  void check_frame_is_not_emptied()
  {
    const std::optional<size_t> described = described_size();
    const bool is_described_as_empty = described.value_or(0) == 0 && (was_described_ || (described && is_exposed_));
    if (!frame_->array().empty() && (is_described_as_empty || ordinary().capacity() != capacity_)) {
      refuse_frame();
    }
  }

  [[noreturn]] static void refuse_vector()
  {
    throw std::logic_error(
      "message->data was filled or resized, but the message has other elements at message.data(): write "
      "message.resize(n) instead of message->data.resize(n), and use a PointCloud2Modifier before message.data(). To "
      "discard those elements, call message.resize(0) before you fill message->data. shoal::ZeroCopyMessage has only "
      "one array");
  }

  [[noreturn]] static void refuse_frame()
  {
    throw std::logic_error(
      "message->data may have been emptied, but the message still has elements at message.data(): write "
      "message.resize(n) instead of changing message->data, with 0 for an empty message. To publish the last frame "
      "again with other fields, use shoal::ZeroCopyMessage, which has only one array");
  }

  /// Empties the ordinary vector, and gives the frame the elements that the user expects there.
  void take_ordinary(size_t size)
  {
    Array & array = ordinary();
    if (!vector_has_only_zeros()) {
      // The changed elements cannot be merged into the frame, because a zero may be a change, too.
      if (size > 0 && is_written_) {
        refuse_vector();
      }
      forget_previous();
      frame_->assign(std::exchange(array, Array()));
      is_written_ = shown_ != Shown::Vector;
    } else if (!is_written_) {
      set_size(0);
    } else if (!array.empty()) {
      set_size(std::min<size_t>(array.size(), frame_->array().size()));
    }
    array.clear();
    uses_vector_ = false;
  }

  void set_size(size_t size)
  {
    frame_->array().resize(size);
    if (inherited_) {
      inherited_ = std::min(*inherited_, size);
    }
  }

  /// Borrows new memory. The old elements stay in `previous_` until it is known whether they are needed.
  void move_to_new_frame(size_t size)
  {
    if (!inherited_) {
      inherited_ = frame_->array().size();
      frame_.swap(previous_);
    }
    try {
      can_borrow_ = frame_->borrow(publisher_.get(), size);
    } catch (const Error &) {
      // Shared memory may have room for only one frame.
      previous_->assign(Array(previous_->array()));
      can_borrow_ = frame_->borrow(publisher_.get(), size);
    }
    set_size(size);
  }

  /// Copies the last frame's elements to a frame that the user has not accessed, and sets the rest to zero.
  void fill()
  {
    if (inherited_) {
      Array & array = frame_->array();
      const size_t old = std::min<size_t>(*inherited_, array.size());
      std::fill(std::copy_n(previous_->array().begin(), old, array.begin()), array.end(), Element());
      forget_previous();
    }
  }

  void forget_previous()
  {
    if (std::exchange(inherited_, std::nullopt)) {
      previous_->assign(Array());
    }
  }

  std::shared_ptr<const rmw_publisher_t> publisher_;
  /// What the user changes. Its arrays are on the heap.
  std::unique_ptr<MessageT> fields_ = std::make_unique<MessageT>();
  std::unique_ptr<detail::Frame<MessageT>> frame_ = std::make_unique<detail::Frame<MessageT>>();
  std::unique_ptr<detail::Frame<MessageT>> previous_ = std::make_unique<detail::Frame<MessageT>>();
  /// How many elements of `frame_` are still stored in `previous_`. Empty once the user has accessed `frame_`.
  std::optional<size_t> inherited_;
  bool can_borrow_ = true;

  // Another RMW does not report a publish. This state follows the user's calls, so every RMW refuses the same calls.
  /// Which array `*` has returned last, since the last resize().
  Shown shown_ = Shown::Nothing;
  /// The other fields when `*` has last returned the frame.
  std::unique_ptr<MessageT> shown_fields_ = std::make_unique<MessageT>();
  /// The user has obtained a pointer to the elements of the frame since the last `*`.
  bool is_written_ = false;
  /// The user has called `->` since the last `*` or data(), and so may have cleared the empty vector.
  bool is_exposed_ = false;
  /// The vector has had elements since the last resize().
  bool uses_vector_ = false;
  /// The other fields have described an array with elements since the last resize().
  bool was_described_ = false;
  /// The capacity that watch_vector() has left.
  size_t capacity_ = 0;
};

}  // namespace shoal

#endif  // SHOAL_MESSAGE_HPP_
