find_package(Python3 REQUIRED COMPONENTS Interpreter)
pkg_check_modules(CRITERION IMPORTED_TARGET criterion)

set(SANITIZER_WORDS "ERROR: AddressSanitizer|ERROR: LeakSanitizer|runtime error:|WARNING: ThreadSanitizer")

# tests/unit mirrors the rooms. The file unit/storage/drive/keys_test.c is the Criterion program storage.drive.keys_test
# and the test unit.storage.drive.keys_test. A file named *_main_test.c has a main of its own, so that it also runs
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
  set_tests_properties(unit.${name} PROPERTIES
    LABELS unit TIMEOUT 300 FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}"
    ENVIRONMENT "KOFN_SOURCE_DIR=${CMAKE_SOURCE_DIR};ASAN_OPTIONS=detect_leaks=1;TSAN_OPTIONS=halt_on_error=0")
endforeach()

# Fuzz targets over their committed corpora.
add_subdirectory(fuzz)

# Foreign encoders to compare with, each where its package is installed; without them the test reports that it was skipped.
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

# Whole-program tests: real processes, sockets and clients.
file(GLOB cluster_tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/cluster/test_*.py)
foreach(test ${cluster_tests})
  get_filename_component(name ${test} NAME_WE)
  string(REGEX REPLACE "^test_" "" name ${name})
  add_test(NAME cluster.${name} COMMAND ${Python3_EXECUTABLE} ${test})
  set_tests_properties(cluster.${name} PROPERTIES
    LABELS cluster TIMEOUT 600 SKIP_RETURN_CODE 77 FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}"
    ENVIRONMENT "KOFN_BIN=$<TARGET_FILE:kofn>;KOFN_SWITCHES_BIN=$<TARGET_FILE:kofn-switches>;KOFN_SOURCE_DIR=${CMAKE_SOURCE_DIR};PYTHONDONTWRITEBYTECODE=1")
endforeach()

# The simulator: the object layer and the node rules compiled once more, with the mutants in and assertions on.
file(GLOB_RECURSE sim_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/sim/*.c ${CMAKE_SOURCE_DIR}/storage/object/*.c
  ${CMAKE_SOURCE_DIR}/storage/drive/*.c ${CMAKE_SOURCE_DIR}/storage/protocol/*.c)
list(FILTER sim_sources EXCLUDE REGEX "/storage/drive/(format|lanes|sigbus|store_files|store_lmdb)\\.c$")
add_executable(kofn-sim EXCLUDE_FROM_ALL ${sim_sources})
target_compile_definitions(kofn-sim PRIVATE KOFN_SIM_MUTANTS)
target_compile_options(kofn-sim PRIVATE -UNDEBUG)
target_link_libraries(kofn-sim PRIVATE kofn_codec)
add_test(NAME sim.build COMMAND ${CMAKE_COMMAND} --build ${CMAKE_BINARY_DIR} --target kofn-sim)
set_tests_properties(sim.build PROPERTIES LABELS sim FIXTURES_SETUP sim TIMEOUT 600)
add_test(NAME sim.short COMMAND $<TARGET_FILE:kofn-sim> --seeds 6000)
add_test(NAME sim.races COMMAND $<TARGET_FILE:kofn-sim> --seeds 3000 --bias "race clock")
add_test(NAME sim.twice COMMAND $<TARGET_FILE:kofn-sim> --seed 4711 --twice)
# A check that cannot fail is none: a mutant must be caught.
add_test(NAME sim.mutant COMMAND $<TARGET_FILE:kofn-sim> --mutants --mutant accept_below_promise)
set_tests_properties(sim.short sim.races sim.twice sim.mutant PROPERTIES LABELS sim FIXTURES_REQUIRED sim TIMEOUT 600
  FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}")

# Most tests want the machine for themselves. These wait more than they work, for deadlines, or a second for every change that
# all hosts have to believe: they run side by side where ctest is given -j2.
set(PATIENT cluster.lifecycle cluster.object_lock cluster.older_versions cluster.s3_acls cluster.s3_settings cluster.users
  cluster.versions unit.storage.net.chunk_server_main_test unit.storage.cluster.cluster_main_test unit.storage.net.peer_tcp_faults_main_test
  unit.storage.net.peer_tcp_main_test unit.server.http.life_main_test)
get_directory_property(every_test TESTS)
list(REMOVE_ITEM every_test ${PATIENT})
set_tests_properties(${every_test} PROPERTIES RUN_SERIAL ON)

# The tree itself: its rooms, its tidiness and its manual.
add_executable(kofn-fields manual/fields.c)
target_link_libraries(kofn-fields PRIVATE kofn_config)
add_test(NAME tree.layers COMMAND ${Python3_EXECUTABLE} layers/layers.py ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
add_test(NAME tree.tidy COMMAND ${Python3_EXECUTABLE} tidy/tidy.py ${CMAKE_SOURCE_DIR})
add_test(NAME tree.manual COMMAND ${Python3_EXECUTABLE} manual/manual.py $<TARGET_FILE:kofn-fields>)
set_tests_properties(tree.layers tree.tidy tree.manual PROPERTIES LABELS tree
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} ENVIRONMENT "KOFN_BIN=$<TARGET_FILE:kofn>;PYTHONDONTWRITEBYTECODE=1")

add_subdirectory(released)
add_subdirectory(proof)
