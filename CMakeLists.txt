# kofn has one library for each top folder: server -> storage -> codec -> config.
# tests/layers checks the arrows between the rooms inside these folders.
cmake_minimum_required(VERSION 4.4)
project(kofn VERSION 0.5.0 LANGUAGES C)

set(oldest.GNU 16)
set(oldest.Clang 22) # Only the fuzzers are built with it.
if(NOT CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL "${oldest.${CMAKE_C_COMPILER_ID}}")
  message(FATAL_ERROR "kofn needs GCC ${oldest.GNU}, but ${CMAKE_C_COMPILER} has the version ${CMAKE_C_COMPILER_VERSION}. "
    "On Debian, `./run build` supplies the compiler.")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Quick)
endif()

# The build type Quick saves compile time: the codec gets -O2, the path of a request -O1, and all other code -Og. Its
# debug information has only line numbers.
set(CMAKE_C_FLAGS_QUICK "-O1 -g1")
set(request_path codec config/base storage/drive storage/loop storage/net storage/object storage/protocol server/access
  server/http server/identity server/s3 server/throttle server/tls server/xml)
if(CMAKE_BUILD_TYPE STREQUAL "Quick" AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
  add_compile_options(-Wno-maybe-uninitialized -Wno-format-truncation) # Below -O2 these are often false.
endif()

# Release is the build type of the packages, the image and the benchmarks. All other types have assertions.
set(CMAKE_C_FLAGS_RELEASE "-O2 -DNDEBUG")
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  # Fibers change stacks with a long jump, so the program must not claim to support a shadow stack.
  set(branches.x86_64 -fcf-protection=branch)
  set(branches.aarch64 -mbranch-protection=pac-ret+bti)
  # -fhardened alone takes the level of _FORTIFY_SOURCE from the C library for which GCC was built.
  add_compile_options(-fhardened -Wno-hardened -D_FORTIFY_SOURCE=3 ${branches.${CMAKE_SYSTEM_PROCESSOR}})
  add_link_options("$<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-fhardened;-Wno-hardened>")
else()
  add_compile_options(-UNDEBUG)
endif()

option(KOFN_TESTS "build the unit tests and the binary with test switches" ON)
set(KOFN_SANITIZE "" CACHE STRING "address (with undefined) or thread")
if(NOT KOFN_SANITIZE) # The instrumentation makes GCC give false warnings.
  set(CMAKE_COMPILE_WARNING_AS_ERROR ON)
endif()

find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(ISAL REQUIRED IMPORTED_TARGET libisal)
pkg_check_modules(CRYPTO REQUIRED IMPORTED_TARGET libcrypto>=3)
pkg_check_modules(SSL REQUIRED IMPORTED_TARGET libssl>=3)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash>=0.8)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd>=1.5)
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(EXPAT REQUIRED IMPORTED_TARGET expat)
pkg_check_modules(CURL REQUIRED libcurl>=7.87)
pkg_check_modules(CJOSE REQUIRED IMPORTED_TARGET cjose)
pkg_check_modules(ARGON2 REQUIRED IMPORTED_TARGET libargon2)
pkg_check_modules(LMDB REQUIRED IMPORTED_TARGET lmdb)

# llhttp: a library on Debian 13; on Debian 12 the C sources that node-llhttp installs.
pkg_check_modules(LLHTTP QUIET IMPORTED_TARGET libllhttp)
add_library(kofn_llhttp INTERFACE)
if(LLHTTP_FOUND)
  target_link_libraries(kofn_llhttp INTERFACE PkgConfig::LLHTTP)
elseif(EXISTS /usr/share/llhttp/llhttp.c)
  add_library(llhttp_static STATIC /usr/share/llhttp/llhttp.c /usr/share/llhttp/api.c /usr/share/llhttp/http.c)
  target_include_directories(llhttp_static SYSTEM PUBLIC /usr/share/include/llhttp)
  target_compile_options(llhttp_static PRIVATE -O2 -w)
  target_link_libraries(kofn_llhttp INTERFACE llhttp_static)
else()
  find_library(LLHTTP_LIBRARY llhttp REQUIRED)
  find_path(LLHTTP_INCLUDE llhttp.h REQUIRED)
  target_link_libraries(kofn_llhttp INTERFACE ${LLHTTP_LIBRARY})
  target_include_directories(kofn_llhttp SYSTEM INTERFACE ${LLHTTP_INCLUDE})
endif()

add_library(kofn_options INTERFACE)
target_compile_definitions(kofn_options INTERFACE _GNU_SOURCE KOFN_VERSION="${PROJECT_VERSION}")
target_include_directories(kofn_options INTERFACE ${CMAKE_SOURCE_DIR})
target_compile_options(kofn_options INTERFACE
  -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla -Wpointer-arith -Wwrite-strings
  -Wno-unused-parameter -Wno-missing-field-initializers -fno-strict-aliasing -fstack-protector-strong)
set(gcc $<C_COMPILER_ID:GNU>)
# kofn relies on an initializer to clear the whole of a union. clang always does that.
target_compile_options(kofn_options INTERFACE $<${gcc}:-fzero-init-padding-bits=all>)
# The tests preload libraries into hosts, so a sanitizer's runtime is linked statically in order to come first.
if(KOFN_SANITIZE STREQUAL "address")
  target_compile_options(kofn_options INTERFACE -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer)
  target_link_options(kofn_options INTERFACE -fsanitize=address,undefined "$<${gcc}:-static-libasan;-static-libubsan>")
elseif(KOFN_SANITIZE STREQUAL "thread")
  target_compile_options(kofn_options INTERFACE -fsanitize=thread -fno-omit-frame-pointer)
  target_link_options(kofn_options INTERFACE -fsanitize=thread $<${gcc}:-static-libtsan>)
  add_library(tsan_close OBJECT tests/proof/tsan_close.c)
  target_compile_options(tsan_close PRIVATE -D_GNU_SOURCE -fPIC)
  target_link_libraries(kofn_options INTERFACE tsan_close $<TARGET_OBJECTS:tsan_close>)
elseif(NOT KOFN_SANITIZE STREQUAL "")
  message(FATAL_ERROR "KOFN_SANITIZE is address, thread or empty")
endif()
target_link_libraries(kofn_options INTERFACE Threads::Threads)

# These headers are precompiled. clang-tidy runs without them, so it finds an #include that a file lacks.
set(common_headers <assert.h> <errno.h> <inttypes.h> <pthread.h> <stdatomic.h> <stdio.h> <stdlib.h>
  ${CMAKE_SOURCE_DIR}/config/base/base.h)
set(server_headers <jansson.h> <uv.h>)

# kofn_library(FOLDER DEPENDENCY...) makes the static library kofn_FOLDER of all C files below FOLDER.
function(kofn_library folder)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${folder}/*.c)
  list(REMOVE_ITEM sources server/cmd/line/main.c config/package/release/launcher.c)
  list(JOIN request_path "|" pattern)
  set(other ${sources})
  list(FILTER sources INCLUDE REGEX "^(${pattern})/")
  list(REMOVE_ITEM other ${sources})
  add_library(kofn_${folder} STATIC ${sources})
  target_link_libraries(kofn_${folder} PUBLIC kofn_options ${ARGN})
  target_precompile_headers(kofn_${folder} PRIVATE ${common_headers} ${${folder}_headers})
  if(other)
    # These files need a target of their own, because gcc crashes on a header that was precompiled with another -O.
    add_library(kofn_${folder}_other OBJECT ${other})
    target_link_libraries(kofn_${folder}_other PRIVATE kofn_options ${ARGN})
    target_precompile_headers(kofn_${folder}_other PRIVATE ${common_headers} ${${folder}_headers})
    target_compile_options(kofn_${folder}_other PRIVATE $<$<CONFIG:Quick>:-Og>)
    target_sources(kofn_${folder} PRIVATE $<TARGET_OBJECTS:kofn_${folder}_other>)
  endif()
endfunction()

kofn_library(config PkgConfig::YAML)
kofn_library(codec kofn_config PkgConfig::ISAL PkgConfig::CRYPTO PkgConfig::XXHASH PkgConfig::ZSTD)
target_compile_options(kofn_codec PRIVATE $<$<CONFIG:Quick>:-O2>)
kofn_library(storage kofn_codec PkgConfig::LMDB PkgConfig::UV PkgConfig::JANSSON PkgConfig::SSL)
# libcurl is loaded at its first use (server/fetch/libcurl.h), so only its headers are needed here.
add_library(kofn_curl INTERFACE)
target_include_directories(kofn_curl SYSTEM INTERFACE ${CURL_INCLUDE_DIRS})
kofn_library(server kofn_storage kofn_llhttp kofn_curl PkgConfig::EXPAT PkgConfig::CJOSE PkgConfig::ARGON2
  ${CMAKE_DL_LIBS})
include(server/console/embed.cmake)

add_executable(kofn server/cmd/line/main.c)
target_link_libraries(kofn PRIVATE kofn_server)
install(TARGETS kofn RUNTIME DESTINATION bin)
# The image is built without the manual, and holds the program alone.
if(EXISTS ${CMAKE_SOURCE_DIR}/docs)
  include(config/package/package.cmake)
endif()

if(KOFN_TESTS)
  # kofn-switches is kofn with the test switches. Only the files that have a switch are compiled again, and the linker
  # takes them in the place of the libraries' own. A switch must therefore never change a header.
  add_executable(kofn-switches server/cmd/line/main.c server/host/worker.c storage/loop/wall_clock.c
    storage/object/put/put.c storage/object/put/stage.c storage/object/put/accept.c server/s3/upload/part_list.c)
  target_compile_definitions(kofn-switches PRIVATE KOFN_TEST_SWITCHES)
  target_link_libraries(kofn-switches PRIVATE kofn_server)
  enable_testing()
  add_subdirectory(tests)
endif()
