set(Python3_ROOT_DIR ${CMAKE_SOURCE_DIR}/.cache/venv) # ./run makes it, with the packages of requirements.txt.
find_package(Python3 3.15 REQUIRED COMPONENTS Interpreter)
pkg_check_modules(CRITERION IMPORTED_TARGET criterion)

set(SANITIZER_WORDS "ERROR: AddressSanitizer|ERROR: LeakSanitizer|runtime error:|WARNING: ThreadSanitizer")
set(PYCACHE PYTHONPYCACHEPREFIX=${CMAKE_BINARY_DIR}/pycache PYTHONDONTWRITEBYTECODE=)

# Optimising test code takes far longer than running it. The libraries under test keep the flags of the build type.
add_compile_options(-O0)

include(schedule.cmake)

# tests/unit mirrors the rooms. The file unit/server/xml/read_test.c is the Criterion program server.xml.read_test
# and the test unit.server.xml.read_test. A file named *_main_test.c has a main of its own, so that it also runs
# under TSan, where Criterion does not start. The other C files of a folder are its test bed, and a test is linked with
# the beds whose headers it includes.
function(kofn_link_unit target source)
  string(REGEX MATCH "^[a-z]+" top ${source})
  file(STRINGS unit/${source} includes REGEX "^#include \"tests/unit/")
  foreach(include ${includes})
    string(REGEX REPLACE ".*tests/unit/(.*)/.*" "bed/\\1" bed ${include})
    string(REPLACE "/" "." bed ${bed})
    if(NOT bed STREQUAL target)
      target_link_libraries(${target} PUBLIC ${bed})
    endif()
  endforeach()
  target_link_libraries(${target} PUBLIC kofn_${top})
endfunction()

if(TARGET PkgConfig::CRITERION)
  file(CONFIGURE OUTPUT empty.c CONTENT "")
  add_library(unit_headers OBJECT EXCLUDE_FROM_ALL empty.c)
  target_link_libraries(unit_headers PRIVATE kofn_options PkgConfig::CRITERION)
  target_precompile_headers(unit_headers PRIVATE <criterion/criterion.h> ${common_headers})
endif()

file(GLOB_RECURSE unit_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/unit unit/*.[ch])
foreach(source ${unit_sources})
  string(REPLACE "/" "." name ${source})
  string(REGEX REPLACE "\\.[ch]$" "" name ${name})
  if(NOT name MATCHES "_test$")
    string(REGEX REPLACE "(.*)\\..*" "bed.\\1" bed ${name})
    if(NOT TARGET ${bed})
      add_library(${bed} STATIC EXCLUDE_FROM_ALL)
    endif()
    target_sources(${bed} PRIVATE unit/${source})
    kofn_link_unit(${bed} ${source})
    continue()
  elseif(name MATCHES "_main_test$")
    add_executable(${name} unit/${source})
    add_test(NAME unit.${name} COMMAND ${name})
  elseif(TARGET PkgConfig::CRITERION AND NOT KOFN_SANITIZE STREQUAL "thread")
    add_executable(${name} unit/${source})
    target_link_libraries(${name} PRIVATE PkgConfig::CRITERION)
    add_test(NAME unit.${name} COMMAND ${name} -j2)
  else()
    continue()
  endif()
  kofn_link_unit(${name} ${source})
  target_compile_options(${name} PRIVATE -Wno-missing-prototypes -Wno-shadow)
  if(name MATCHES "^codec")
    target_compile_options(${name} PRIVATE -O1) # These compute reference results byte by byte.
  elseif(NOT name MATCHES "_main_test$")
    target_precompile_headers(${name} REUSE_FROM unit_headers)
  endif()
  set_tests_properties(unit.${name} PROPERTIES
    LABELS unit FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}"
    ENVIRONMENT "KOFN_SOURCE_DIR=${CMAKE_SOURCE_DIR};ASAN_OPTIONS=detect_leaks=1;TSAN_OPTIONS=halt_on_error=0")
  kofn_schedule(unit.${name} unit/${source})
endforeach()
target_link_options(server.http.transport_main_test PRIVATE -Wl,--wrap=calloc)

add_subdirectory(fuzz)

# The codec is compared with other encoders where their packages are installed. Without them the test is skipped.
if(TARGET codec.foreign_main_test)
  find_path(ERASURECODE_INCLUDE liberasurecode/erasurecode.h)
  find_library(ERASURECODE_LIBRARY NAMES erasurecode liberasurecode.so)
  find_path(JERASURE_INCLUDE jerasure/reed_sol.h)
  find_library(JERASURE_LIBRARY Jerasure)
  if(ERASURECODE_INCLUDE AND ERASURECODE_LIBRARY)
    target_include_directories(codec.foreign_main_test SYSTEM PRIVATE ${ERASURECODE_INCLUDE} ${ERASURECODE_INCLUDE}/liberasurecode)
    target_link_libraries(codec.foreign_main_test PRIVATE ${ERASURECODE_LIBRARY})
    target_compile_definitions(codec.foreign_main_test PRIVATE KOFN_HAVE_LIBERASURECODE)
  endif()
  if(JERASURE_INCLUDE AND JERASURE_LIBRARY)
    target_include_directories(codec.foreign_main_test SYSTEM PRIVATE ${JERASURE_INCLUDE} ${JERASURE_INCLUDE}/jerasure)
    target_link_libraries(codec.foreign_main_test PRIVATE ${JERASURE_LIBRARY})
    target_compile_definitions(codec.foreign_main_test PRIVATE KOFN_HAVE_JERASURE)
  endif()
  set_tests_properties(unit.codec.foreign_main_test PROPERTIES SKIP_RETURN_CODE 77)
endif()

# The cluster tests run whole programs, with real processes, sockets and clients. The file cluster/heal/test_scrub.py is
# the test cluster.scrub with the label heal.
set(environment KOFN_BIN=$<TARGET_FILE:kofn> KOFN_SWITCHES_BIN=$<TARGET_FILE:kofn-switches> ${PYCACHE}
  PYTEST_DISABLE_PLUGIN_AUTOLOAD=1)
file(GLOB cluster_tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} cluster/*/test_*.py)
foreach(test ${cluster_tests})
  string(REGEX MATCH "([^/]+)/test_(.+)\\.py$" _ ${test})
  set(name cluster.${CMAKE_MATCH_2})
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} -m pytest -sv ${test} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES LABELS "cluster;${CMAKE_MATCH_1}" SKIP_RETURN_CODE 77
    FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}" ENVIRONMENT "${environment}")
  kofn_schedule(${name} ${CMAKE_SOURCE_DIR}/${test})
endforeach()

include(sim.cmake)
add_subdirectory(sites)

add_executable(kofn-scale bench/kofn-scale.c)
target_link_libraries(kofn-scale PRIVATE kofn_storage)
add_executable(kofn-fill bench/kofn-fill.c)
target_link_libraries(kofn-fill PRIVATE kofn_storage)
add_executable(kofn-count-cost bench/kofn-count-cost.c)
target_link_libraries(kofn-count-cost PRIVATE kofn_server)

# The manual's examples run on machines that are made of namespaces.
add_test(NAME manual.follow COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/manual/follow.py)
set_tests_properties(manual.follow PROPERTIES LABELS "manual;slow" TIMEOUT 1800 SKIP_RETURN_CODE 77 COST 60
  ENVIRONMENT "KOFN_BIN=$<TARGET_FILE:kofn>")

# The tree itself: its rooms, its tidiness and its manual.
add_executable(kofn-fields manual/fields.c)
target_link_libraries(kofn-fields PRIVATE kofn_config)
add_test(NAME tree.layers COMMAND ${Python3_EXECUTABLE} layers/layers.py ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
add_test(NAME tree.tidy COMMAND ${Python3_EXECUTABLE} tidy/tidy.py ${CMAKE_SOURCE_DIR})
add_test(NAME tree.waits COMMAND ${Python3_EXECUTABLE} tidy/waits.py ${CMAKE_SOURCE_DIR})
add_test(NAME tree.imports COMMAND ${Python3_EXECUTABLE} tidy/imports.py)
add_test(NAME tree.manual COMMAND ${Python3_EXECUTABLE} manual/manual.py $<TARGET_FILE:kofn-fields>)
set(pytest ${Python3_EXECUTABLE} -m pytest -p no:cacheprovider --tb=short)
add_test(NAME tree.ci COMMAND ${pytest} ci package/test_release.py)
add_test(NAME tree.environment COMMAND ${pytest} fresh)
set_tests_properties(tree.layers tree.tidy tree.waits tree.imports tree.manual tree.ci tree.environment PROPERTIES
  LABELS tree WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
  ENVIRONMENT "KOFN_BIN=$<TARGET_FILE:kofn>;PYTHONDONTWRITEBYTECODE=1;PYTEST_DISABLE_PLUGIN_AUTOLOAD=1")
set_property(TEST tree.ci APPEND PROPERTY LABELS slow)

add_subdirectory(released)
add_subdirectory(stored)
add_subdirectory(proof)
