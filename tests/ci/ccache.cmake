# A new build of `.ci/run` uses ccache if it is installed. All clones share the cache, so the paths must be relative.
# Precompiled headers contain the clone's path, and would make every file miss. build/ exists by then, because
# `./run test` has made it, so it still checks the precompiled headers that users build with.
find_program(ccache ccache NO_CACHE)
if(ccache AND NOT CMAKE_CACHEFILE_DIR)
  set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 ${ccache} CACHE STRING "")
  set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON CACHE BOOL "")
endif()
