# The settings of build/ in `.ci/run`. A new build has -O2 throughout, as the packages have. An existing one keeps its type.
set(KOFN_WERROR ON CACHE BOOL "" FORCE)
set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "")
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g1 -DNDEBUG" CACHE STRING "")
# Unlike the other builds of CI, this one keeps the precompiled headers that users build with.
set(CMAKE_DISABLE_PRECOMPILE_HEADERS OFF CACHE BOOL "" FORCE)
set(CMAKE_PROJECT_INCLUDE ${CMAKE_CURRENT_LIST_DIR}/portable_headers.cmake CACHE FILEPATH "")
include(${CMAKE_CURRENT_LIST_DIR}/ccache.cmake)
