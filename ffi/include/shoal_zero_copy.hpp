/// \file shoal_zero_copy.hpp
/// A message whose array `data` is written directly into shared memory, for a publisher of the RMW API. Nodes of rclcpp
/// get such a message from shoal::zero_copy_message() of shoal_rclcpp.hpp.
#ifndef SHOAL_ZERO_COPY_HPP_
#define SHOAL_ZERO_COPY_HPP_

#include <algorithm>
#include <cstddef>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>

#include "shoal.hpp"

namespace shoal
{

namespace detail
{

/// A message whose array `data` may be lent by a publisher. Such a vector must never grow beyond its capacity or be
/// destroyed, because either would free shared memory. So users get this message only as a constant.
template <typename MessageT>
class Frame
{
public:
  using Array = decltype(MessageT::data);

  // A message type may have default elements.
  Frame() { message_.data.clear(); }
  Frame(const Frame &) = delete;
  Frame & operator=(const Frame &) = delete;
  ~Frame() { static_cast<void>(shoal_message_release(&message_)); }

  Array & array() { return message_.data; }

  /// Replaces the array by `size` arbitrary elements in shared memory. Returns false if the RMW cannot lend any.
  bool borrow(const rmw_publisher_t * publisher, size_t size)
  {
    assign(Array());
    rmw_ret_t code = shoal_publisher_lend_array(publisher, &message_, "data", size);
    code = code == RMW_RET_OK ? shoal_message_keep_array(&message_) : code;
    if (code == RMW_RET_INCORRECT_RMW_IMPLEMENTATION || code == RMW_RET_UNSUPPORTED) {
      rcutils_reset_error();
      assign(Array());
      return false;
    }
    check(code);
    lent_ = size;
    return true;
  }

  /// Whether a failed publish has taken the lent array away.
  bool is_lost() const { return lent_ > 0 && message_.data.data() == nullptr; }

  /// Whether the array is lent, and has room for this many elements.
  bool has_room_for(size_t size) const { return lent_ > 0 && size <= lent_ && !is_lost(); }

  /// Whether subscriptions may be reading the array.
  bool is_sent() const
  {
    bool sent = false;
    check(lent_ > 0 ? shoal_message_array_is_sent(&message_, &sent) : RMW_RET_OK);
    return sent;
  }

  /// Replaces the array by one on the heap.
  void assign(Array elements)
  {
    check(shoal_message_release(&message_));
    lent_ = 0;
    message_.data = std::move(elements);
  }

  /// Returns the message, with all other fields copied from `fields`, whose array is empty.
  const MessageT & with(const MessageT & fields)
  {
    // No swap: the plugin knows the address of the vector inside a rosidl::Buffer, which only a move keeps.
    struct Parked
    {
      explicit Parked(Array & from) : home(from), array(std::move(from)) {}
      ~Parked() { home = std::move(array); }
      Array & home;
      Array array;
    };
    const Parked parked(message_.data);
    message_ = fields;
    return message_;
  }

private:
  MessageT message_;
  size_t lent_ = 0;
};

/// The fields of a message, without its array.
template <typename MessageT>
struct OtherFields : MessageT
{
  /// The array is not a field of a zero-copy message: use its data(), size(), resize(), clear() and assign().
  void data() = delete;
  void set__data() = delete;
};

/// The result of `->`. It is no pointer, so that nobody passes the fields to a function that fills a whole message.
template <typename MessageT>
class FieldAccess
{
public:
  explicit FieldAccess(OtherFields<MessageT> * fields) : fields_(fields) {}
  OtherFields<MessageT> * operator->() const { return fields_; }

private:
  OtherFields<MessageT> * fields_;
};

}  // namespace detail

/// A message whose array `data` is written where subscriptions read it. On another RMW the array is on the heap.
///
/// data(), size(), resize() and clear() do what they do for the vector of an ordinary message, also after a publish.
/// `->` accesses all other fields; `message->data` does not compile. `*message` is the whole message, to publish it any
/// number of times. Subscriptions may be reading a published array, so changing it costs a copy. next_frame() provides
/// a new array instead.
///
/// A pointer or an iterator is valid until the next publish, next_frame(), resize(), clear() or assign(). A message
/// that was moved from can only be assigned to or destroyed. Functions that need memory throw shoal::Error if the
/// publisher has none.
template <typename MessageT>
class ZeroCopyMessage
{
public:
  using Array = decltype(MessageT::data);
  using Element = typename Array::value_type;

  /// Makes a message whose array has `size` elements, which are arbitrary until they are written.
  explicit ZeroCopyMessage(std::shared_ptr<const rmw_publisher_t> publisher, size_t size = 0)
  : publisher_(std::move(publisher))
  {
    fields().data.clear();
    next_frame(size);
  }

  /// The fields other than `data`.
  detail::FieldAccess<MessageT> operator->() { return detail::FieldAccess<MessageT>(fields_.get()); }

  /// The whole message. The reference is valid until the next call of a function of this object.
  const MessageT & operator*()
  {
    if (frame_->is_lost()) {
      throw std::runtime_error("the array of a zero-copy message was lost in a failed publish: call next_frame()");
    }
    if (!fields().data.empty()) {
      throw std::logic_error("the vector `data` of a zero-copy message was filled through a cast: use assign()");
    }
    return frame_->with(fields());
  }

  /// Replaces the array by `size` elements, which are arbitrary until they are written. The other fields stay.
  void next_frame(size_t size)
  {
    if (must_move(size)) {
      borrow(*frame_, size);
    }
    frame_->array().resize(size);
  }

  /// The first element of the array.
  Element * data()
  {
    if (frame_->is_sent()) {
      move_to_new_frame(size());
    }
    return frame_->array().data();
  }

  /// The number of elements.
  size_t size() const { return frame_->array().size(); }

  /// Returns an iterator that is made of the message and the name of a field, such as
  /// `cloud.iterator<sensor_msgs::PointCloud2Iterator<float>>("x")`. Describe the fields of the cloud before.
  template <typename IteratorT>
  IteratorT iterator(const std::string & field)
  {
    data();
    // The iterator gets the address of the elements, and nothing with which it could free them.
    return IteratorT(const_cast<MessageT &>(**this), field);
  }

  /// Changes the number of elements. The old ones stay, and new ones are zero. So a filter can ask for the most that it
  /// may need and then shorten the array, which copies nothing.
  void resize(size_t size)
  {
    if (must_move(size)) {
      move_to_new_frame(size);
    }
    frame_->array().resize(size);
  }

  /// Removes all elements.
  void clear() { next_frame(0); }

  /// Copies all fields of an ordinary message, and its array. This is for functions that fill a whole message, such as
  /// pcl::toROSMsg() and those of a PointCloud2Modifier.
  void assign(const MessageT & message)
  {
    if (&message.data == &frame_->array()) {
      return;
    }
    next_frame(message.data.size());
    std::copy(message.data.begin(), message.data.end(), frame_->array().begin());
    fields() = message;
    fields().data.clear();
  }

private:
  MessageT & fields() { return *fields_; }

  /// Whether an array of `size` elements needs other memory.
  bool must_move(size_t size) const
  {
    return frame_->is_sent() || frame_->is_lost() || (can_borrow_ && size > 0 && !frame_->has_room_for(size));
  }

  void borrow(detail::Frame<MessageT> & frame, size_t size)
  {
    if (size == 0) {
      frame.assign(Array());
    } else {
      can_borrow_ = frame.borrow(publisher_.get(), size);
    }
  }

  /// Copies the elements into new memory for `size` elements. If there is none, the elements stay as they are.
  void move_to_new_frame(size_t size)
  {
    auto next = std::make_unique<detail::Frame<MessageT>>();
    try {
      borrow(*next, size);
    } catch (const Error &) {
      // Shared memory may have room for only one frame.
      frame_->assign(Array(frame_->array()));
      borrow(*next, size);
    }
    const size_t kept = std::min(size, this->size());
    next->array().resize(kept);
    std::copy_n(frame_->array().begin(), kept, next->array().begin());
    frame_ = std::move(next);
  }

  std::shared_ptr<const rmw_publisher_t> publisher_;
  std::unique_ptr<detail::OtherFields<MessageT>> fields_ = std::make_unique<detail::OtherFields<MessageT>>();
  std::unique_ptr<detail::Frame<MessageT>> frame_ = std::make_unique<detail::Frame<MessageT>>();
  bool can_borrow_ = true;
};

}  // namespace shoal

#endif  // SHOAL_ZERO_COPY_HPP_
