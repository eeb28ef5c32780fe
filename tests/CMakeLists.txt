set(Python3_ROOT_DIR /usr CACHE PATH "where the Python is that has pytest")
find_package(Python3 REQUIRED COMPONENTS Interpreter)
pkg_check_modules(CRITERION IMPORTED_TARGET criterion)

set(SANITIZER_WORDS "ERROR: AddressSanitizer|ERROR: LeakSanitizer|runtime error:|WARNING: ThreadSanitizer")
set(PYCACHE PYTHONPYCACHEPREFIX=${CMAKE_BINARY_DIR}/pycache PYTHONDONTWRITEBYTECODE=)

# Optimising test code takes far longer than running it. The libraries under test keep the flags of the build type.
add_compile_options(-O0)

# mold links the test programs in less than half of the time of GNU ld.
include(CheckLinkerFlag)
find_program(MOLD mold)
if(MOLD)
  check_linker_flag(C -fuse-ld=mold MOLD_WORKS)
endif()
if(MOLD_WORKS)
  add_link_options(-fuse-ld=mold LINKER:--no-fork,--no-threads)
endif()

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
    LABELS unit TIMEOUT 600 FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}"
    ENVIRONMENT "KOFN_SOURCE_DIR=${CMAKE_SOURCE_DIR};ASAN_OPTIONS=detect_leaks=1;TSAN_OPTIONS=halt_on_error=0")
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
# the test cluster.scrub with the label heal. It has the label long if KOFN_TEST_LONG=1 changes what it does.
set(environment KOFN_BIN=$<TARGET_FILE:kofn> KOFN_SWITCHES_BIN=$<TARGET_FILE:kofn-switches> ${PYCACHE}
  PYTEST_DISABLE_PLUGIN_AUTOLOAD=1)
file(GLOB cluster_tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} cluster/*/test_*.py)
foreach(test ${cluster_tests})
  string(REGEX MATCH "([^/]+)/test_(.+)\\.py$" _ ${test})
  set(name cluster.${CMAKE_MATCH_2})
  set(labels cluster ${CMAKE_MATCH_1})
  file(STRINGS ${CMAKE_SOURCE_DIR}/${test} long REGEX "import .*LONG|mark\\.long")
  if(long)
    list(APPEND labels long)
  endif()
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} -m pytest -sv ${test} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT 600 SKIP_RETURN_CODE 77
    FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}" ENVIRONMENT "${environment}")
endforeach()

# The simulator compiles the object layer and the drives' rules once more, with the mutants and with assertions.
# It is built by a test, so that the build overlaps with the tests that wait.
file(GLOB_RECURSE sim_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/storage/object/*.c
  ${CMAKE_SOURCE_DIR}/storage/drive/*.c ${CMAKE_SOURCE_DIR}/storage/protocol/*.c ${CMAKE_SOURCE_DIR}/storage/maintain/*.c
  ${CMAKE_SOURCE_DIR}/storage/fiber/*.c ${CMAKE_SOURCE_DIR}/storage/await/*.c)
list(FILTER sim_sources EXCLUDE REGEX "/storage/drive/(format|index_location|lanes.*|presence|salvage/.*|store/.*)\\.c$")
list(FILTER sim_sources EXCLUDE REGEX "/storage/maintain/(operator/.*|lost/(scan|label))\\.c$")
file(GLOB sim_parts CONFIGURE_DEPENDS sim/*.c)
list(FILTER sim_parts EXCLUDE REGEX "/sim_main\\.c$")
add_library(sim_parts OBJECT EXCLUDE_FROM_ALL ${sim_parts})
add_executable(kofn-sim EXCLUDE_FROM_ALL sim/sim_main.c ${sim_sources} $<TARGET_OBJECTS:sim_parts>)
foreach(target sim_parts kofn-sim)
  target_compile_definitions(${target} PRIVATE KOFN_SIM_MUTANTS)
  target_compile_options(${target} PRIVATE -UNDEBUG $<$<CONFIG:Quick,RelWithDebInfo,Release>:-O1>)
  target_precompile_headers(${target} PRIVATE ${common_headers})
  target_link_libraries(${target} PRIVATE kofn_codec)
endforeach()
add_test(NAME sim.build COMMAND ${CMAKE_COMMAND} --build ${CMAKE_BINARY_DIR} --target kofn-sim kofn-sites)
set_tests_properties(sim.build PROPERTIES LABELS sim FIXTURES_SETUP sim TIMEOUT 600)
add_test(NAME sim.short COMMAND $<TARGET_FILE:kofn-sim> --seeds 1500)
add_test(NAME sim.races COMMAND $<TARGET_FILE:kofn-sim> --seeds 700 --bias "race clock")
add_test(NAME sim.moves COMMAND $<TARGET_FILE:kofn-sim> --seeds 300 --bias move)
add_test(NAME sim.copies COMMAND $<TARGET_FILE:kofn-sim> --seeds 100 --bias copies)
add_test(NAME sim.thin COMMAND $<TARGET_FILE:kofn-sim> --seeds 550 --bias "version kill thin")
add_test(NAME sim.foreign COMMAND $<TARGET_FILE:kofn-sim> --seeds 200 --bias foreign)
add_test(NAME sim.beneath COMMAND $<TARGET_FILE:kofn-sim> --seeds 150 --bias beneath)
add_test(NAME sim.feed_foreign COMMAND $<TARGET_FILE:kofn-sim> --seeds 60 --bias "feed foreign")
add_test(NAME sim.feed COMMAND $<TARGET_FILE:kofn-sim> --seeds 100 --from 1300 --bias "feed pull")
add_test(NAME sim.windows COMMAND $<TARGET_FILE:kofn-sim> --seeds 60 --from 950 --bias windows)
add_test(NAME sim.scripts COMMAND $<TARGET_FILE:kofn-sim> --seeds 150 --bias scripts)
add_test(NAME sim.twice COMMAND $<TARGET_FILE:kofn-sim> --seed 4711 --twice)
# A drive begins its rejoin just before the last reads, while another is out of service.
add_test(NAME sim.late_rejoin COMMAND $<TARGET_FILE:kofn-sim> --seed 70145915)
# After a pull, the survivors are slow and a list needs all of them.
add_test(NAME sim.slow_survivors COMMAND $<TARGET_FILE:kofn-sim> --seed 7039747)
# A mutant that is caught shows that the checks of the simulator can fail.
add_test(NAME sim.mutant COMMAND $<TARGET_FILE:kofn-sim> --mutants --mutant accept_below_promise)
set_tests_properties(sim.feed sim.feed_foreign
  sim.short sim.races sim.moves sim.copies sim.scripts sim.twice sim.late_rejoin sim.slow_survivors
  sim.beneath sim.foreign sim.thin sim.windows sim.mutant PROPERTIES LABELS sim FIXTURES_REQUIRED sim TIMEOUT 600
  FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}")

add_subdirectory(sites)

add_executable(kofn-scale bench/kofn-scale.c)
target_link_libraries(kofn-scale PRIVATE kofn_storage)
add_executable(kofn-fill bench/kofn-fill.c)
target_link_libraries(kofn-fill PRIVATE kofn_storage)
add_executable(kofn-count-cost bench/kofn-count-cost.c)
target_link_libraries(kofn-count-cost PRIVATE kofn_server)

# The manual's examples run on machines that are made of namespaces.
add_test(NAME manual.follow COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/manual/follow.py)
set_tests_properties(manual.follow PROPERTIES LABELS manual TIMEOUT 600 SKIP_RETURN_CODE 77 COST 60
  ENVIRONMENT "KOFN_BIN=$<TARGET_FILE:kofn>")

# The tree itself: its rooms, its tidiness and its manual.
add_executable(kofn-fields manual/fields.c)
target_link_libraries(kofn-fields PRIVATE kofn_config)
add_test(NAME tree.layers COMMAND ${Python3_EXECUTABLE} layers/layers.py ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
add_test(NAME tree.tidy COMMAND ${Python3_EXECUTABLE} tidy/tidy.py ${CMAKE_SOURCE_DIR})
add_test(NAME tree.waits COMMAND ${Python3_EXECUTABLE} tidy/waits.py ${CMAKE_SOURCE_DIR})
add_test(NAME tree.imports COMMAND ${Python3_EXECUTABLE} tidy/imports.py)
add_test(NAME tree.manual COMMAND ${Python3_EXECUTABLE} manual/manual.py $<TARGET_FILE:kofn-fields>)
add_test(NAME tree.ci COMMAND ${Python3_EXECUTABLE} -m pytest -p no:cacheprovider ci package/test_release.py)
set_tests_properties(tree.layers tree.tidy tree.waits tree.imports tree.manual tree.ci PROPERTIES LABELS tree
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
  ENVIRONMENT "KOFN_BIN=$<TARGET_FILE:kofn>;PYTHONDONTWRITEBYTECODE=1;PYTEST_DISABLE_PLUGIN_AUTOLOAD=1")

add_subdirectory(released)
add_subdirectory(proof)

# These tests sweep many cases or faults and take more than half of the processor time. `./run test` leaves them and
# the released tests to `./run test --all`.
set_property(TEST cluster.bench_cmd cluster.bucket_move_kills cluster.config_errors cluster.crash_points cluster.degraded
  cluster.drive_faults cluster.heal_outage cluster.list cluster.notify_order cluster.proxies cluster.pull cluster.purge
  cluster.race cluster.rescue cluster.s3_auth cluster.stop_early cluster.syscall_order manual.follow
  cluster.minio_swap cluster.real_stores cluster.store_habits
  cluster.site_damage cluster.site_drill cluster.site_restore
  cluster.distance cluster.first_start cluster.foreign cluster.import_minio cluster.odd_store cluster.replicate_faults
  cluster.index_path cluster.start_cost cluster.evaluation cluster.replicate cluster.s3_copy cluster.shutdown
  cluster.import_access cluster.import_drives cluster.full_drives cluster.remedies cluster.clones_admitted
  cluster.admin_gate cluster.http_lists cluster.bucket_move_load cluster.lost_names cluster.drive_return
  cluster.replace_all cluster.bucket_move_faults cluster.replicate_deletes cluster.replicate_status
  cluster.reload_load cluster.replicate_late
  cluster.backup_cases
  cluster.history cluster.old_cpu
  cluster.minio_verdicts cluster.replicate_failed cluster.lifecycle_versions APPEND PROPERTY LABELS slow)

# Most tests wait more than they compute, so `./run test` gives CTest six slots for each core. The longest tests start
# first (COST is about their seconds), so that the run does not end with one of them alone. CTest passes over a test of
# several slots as long as smaller ones are left, so only the simulator, which keeps every core busy, asks for more.
set_tests_properties(sim.races sim.short PROPERTIES PROCESSORS 2)
set_tests_properties(cluster.minio_swap cluster.remedies PROPERTIES COST 250 TIMEOUT 1200)
set_tests_properties(cluster.real_stores cluster.replicate_late PROPERTIES COST 250 TIMEOUT 3600)
set_tests_properties(cluster.crash_points cluster.drive_return cluster.s3_auth sim.build PROPERTIES COST 90)
set_tests_properties(cluster.clock_leap cluster.clones cluster.damaged_log cluster.descriptors cluster.mc_admin_minio
  cluster.config_errors cluster.copies cluster.http_lists cluster.lifecycle cluster.purge
  cluster.replace_all cluster.rescue cluster.s3_copy cluster.s3_settings cluster.shutdown cluster.evaluation
  cluster.replicate cluster.replicate_command cluster.replicate_deletes cluster.replicate_status PROPERTIES COST 60)
set_tests_properties(cluster.admin_gate cluster.bench_cmd cluster.bucket_move_faults cluster.bucket_move_kills
  cluster.degraded cluster.drive_faults cluster.heal_kinds cluster.heal_outage cluster.lost_names cluster.multipart
  cluster.notify_order cluster.notify_receivers cluster.older_versions cluster.pools cluster.proxies cluster.pull
  cluster.scrub cluster.segments cluster.syscall_order unit.storage.cluster.cluster_main_test PROPERTIES COST 40)
set_tests_properties(cluster.bucket_move cluster.bucket_move_late cluster.bucket_move_load cluster.bucket_move_orders
  cluster.clock_doubt cluster.drive_files cluster.hung cluster.memory cluster.mid_get cluster.notify_events
  cluster.object_lock cluster.s3_acls unit.server.http.life_main_test unit.storage.net.chunk_server_main_test
  PROPERTIES COST 25)
