# For FetchContent and add_subdirectory: the unpacked tarball gives the whole project the target Chronik::sealed.
cmake_minimum_required(VERSION 3.14)
if(NOT TARGET Chronik::sealed)
  include("${CMAKE_CURRENT_LIST_DIR}/lib/cmake/Chronik/ChronikConfig.cmake")
  set_target_properties(Chronik::sealed PROPERTIES IMPORTED_GLOBAL TRUE)
endif()
