# A new build of `.ci/run` uses ccache if it is installed. All clones share the cache, so the paths must be relative.
# clang's precompiled headers contain paths and times, and would make every file miss.
find_program(ccache ccache NO_CACHE)
if(ccache AND NOT CMAKE_CACHEFILE_DIR)
  set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
    CCACHE_SLOPPINESS=pch_defines,time_macros ${ccache} CACHE STRING "")
  set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON CACHE BOOL "")
endif()
