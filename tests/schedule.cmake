# kofn_schedule(TEST FILE) gives a test its labels, its place in the order and its time limit, from the marks in its
# file. A cluster test has them in `pytestmark`, and a unit test in a comment.
#
#   mark.slow        `./run test` leaves it out. It takes more than about 2 s of processor time, or uses a program that
#                    `./run test` does not install.
#   mark.seconds(N)  It takes about that long. The longest tests start first, so that a run does not end with one alone.
#   mark.long        KOFN_TEST_LONG=1 changes what it does. An import of LONG says the same.
function(kofn_schedule test file)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} text)
  set(limit 600)
  if(text MATCHES "mark\\.slow")
    set_property(TEST ${test} APPEND PROPERTY LABELS slow)
    set(limit 1800) # In CI it shares the cores with other suites.
  endif()
  if(text MATCHES "mark\\.long|import [^\n]*LONG")
    set_property(TEST ${test} APPEND PROPERTY LABELS long)
  endif()
  if(text MATCHES "mark\\.seconds\\(([0-9]+)\\)")
    set_property(TEST ${test} PROPERTY COST ${CMAKE_MATCH_1})
    if(CMAKE_MATCH_1 GREATER 200)
      set(limit 3600)
    endif()
  endif()
  set_property(TEST ${test} PROPERTY TIMEOUT ${limit})
  # A cluster test gives up a minute before its limit, so that it can still report where it was.
  math(EXPR limit "${limit} - 60")
  set_property(TEST ${test} APPEND PROPERTY ENVIRONMENT KOFN_TEST_LIMIT_S=${limit})
endfunction()
