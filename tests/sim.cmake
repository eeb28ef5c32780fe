# The simulator compiles the object layer and the drives' rules once more, with the mutants and with assertions.
file(GLOB_RECURSE sim_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/storage/object/*.c
  ${CMAKE_SOURCE_DIR}/storage/drive/*.c ${CMAKE_SOURCE_DIR}/storage/protocol/*.c ${CMAKE_SOURCE_DIR}/storage/maintain/*.c
  ${CMAKE_SOURCE_DIR}/storage/fiber/*.c ${CMAKE_SOURCE_DIR}/storage/await/*.c)
list(FILTER sim_sources EXCLUDE REGEX "/storage/drive/(format.*|index_location|lanes.*|presence|salvage/.*|store/.*)\\.c$")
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
target_compile_definitions(kofn-sim PRIVATE CATCHING_SEEDS_PATH="${CMAKE_CURRENT_SOURCE_DIR}/sim/seeds.txt")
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
# These two scripts must pass as the code is, and fail with their mutant.
add_test(NAME sim.late_rejoin COMMAND $<TARGET_FILE:kofn-sim> --mutants --mutant no_epoch_grace --seeds 1)
add_test(NAME sim.slow_survivors COMMAND $<TARGET_FILE:kofn-sim> --mutants --mutant list_hasty --seeds 1)
# A mutant that is caught shows that the checks of the simulator can fail.
add_test(NAME sim.mutant COMMAND $<TARGET_FILE:kofn-sim> --mutants --mutant accept_below_promise)
# No bit flips in this script, so the search goes on until the limit on CPU time kills it.
add_test(NAME sim.mutant_death COMMAND sh -c "ulimit -t 1; \"$0\" \"$@\"; echo exit $?" $<TARGET_FILE:kofn-sim>
  --mutants --mutant corrupt_is_absent --bias write_reaches_q --seeds 1000000)
set_tests_properties(sim.mutant_death PROPERTIES PASS_REGULAR_EXPRESSION "the simulator died.*exit 1\n")
set_tests_properties(sim.feed sim.feed_foreign
  sim.short sim.races sim.moves sim.copies sim.scripts sim.twice sim.late_rejoin sim.slow_survivors
  sim.beneath sim.foreign sim.thin sim.windows sim.mutant sim.mutant_death PROPERTIES LABELS sim TIMEOUT 600
  FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}")
set_property(TEST sim.short sim.races sim.moves sim.thin APPEND PROPERTY LABELS slow)
# CTest passes over a test of several slots while smaller ones are left, so only these two ask for more than one.
set_tests_properties(sim.races sim.short PROPERTIES PROCESSORS 2)
