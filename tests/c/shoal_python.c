// Asks for the functions of rclpy in a process that has no Python.
#include "shoal_test.h"

int main(void)
{
  int description = 0;
  shoal_python_functions_t functions = {0};
  const rosidl_message_type_support_t * type = ROSIDL_GET_MSG_TYPE_SUPPORT(std_msgs, msg, String);
  CHECK(shoal_python_take_in_place(type, &description, &functions) == RMW_RET_UNSUPPORTED);
  CHECK(strstr(rmw_get_error_string().str, "only a program in CPython") != NULL && functions.convert == NULL);
  rmw_reset_error();
  SAY("done");
  return 0;
}
