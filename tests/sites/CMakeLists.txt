# kofn-sites links the product's libraries as they are. Only the files that have a SITE_MUTANT are compiled again, and
# the linker takes them in the place of the libraries' own.
set(mutated
  copy/check.c
  copy/condition.c
  copy/deletions.c
  copy/format/align.c
  copy/format/page.c
  copy/format/plan.c
  copy/losses.c
  copy/store/history.c
  copy/proof.c
  copy/quirks.c
  copy/send.c
  identity/directory/txn.c
  identity/rights.c
  identity/users.c
  lifecycle/history.c
  lifecycle/lifecycle.c
  lifecycle/scan.c
  replicate/audit.c
  replicate/base.c
  replicate/cut.c
  replicate/draft.c
  replicate/journal.c
  replicate/manifest/compare.c
  replicate/manifest/manifest.c
  replicate/manifest/match.c
  replicate/recheck.c
  replicate/recorder.c
  replicate/report.c
  replicate/resume.c
  replicate/scan.c
  replicate/shipper.c
  replicate/state/gate.c
  replicate/target.c
  replicate/verify.c
  replicate/watch.c
  replicate/writer.c
  restore/check.c
  s3/history/journal.c)
list(TRANSFORM mutated PREPEND ${CMAKE_SOURCE_DIR}/server/)
list(APPEND mutated ${CMAKE_SOURCE_DIR}/storage/object/put/foreign.c)
file(GLOB sources CONFIGURE_DEPENDS *.c)
add_executable(kofn-sites EXCLUDE_FROM_ALL ${sources} ${mutated} $<TARGET_OBJECTS:sim_parts>)
set_target_properties(kofn-sites PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
target_compile_definitions(kofn-sites PRIVATE KOFN_SITE_MUTANTS CATCHING_SEEDS_PATH="${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt")
target_compile_options(kofn-sites PRIVATE -Og)
target_precompile_headers(kofn-sites PRIVATE ${common_headers} ${server_headers})
target_link_libraries(kofn-sites PRIVATE kofn_server)

# Each REPLACE(type, name, ...) of these files takes the place of the function of that name.
foreach(source curl.c faults.c process.c story_fire.c wire.c)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  file(STRINGS ${source} replaced REGEX "^REPLACE\\(")
  list(TRANSFORM replaced REPLACE "^[^,]*, ([A-Za-z0-9_]+),.*" "LINKER:--wrap=\\1")
  target_link_options(kofn-sites PRIVATE ${replaced})
endforeach()

add_test(NAME sim.sites COMMAND kofn-sites --seeds 4)
add_test(NAME sim.sites_more COMMAND kofn-sites --seeds 20 --from 5)
add_test(NAME sim.sites_fire COMMAND kofn-sites --seeds 8 --bias fire)
add_test(NAME sim.sites_churn COMMAND kofn-sites --seeds 4 --bias "fire churn any_loss")
add_test(NAME sim.sites_requests COMMAND kofn-sites --seeds 1 --bias "fire calm requests")
add_test(NAME sim.sites_audit COMMAND kofn-sites --seeds 1 --bias "fire calm audit")
add_test(NAME sim.sites_prune COMMAND kofn-sites --seeds 2 --bias "fire calm no_versioning overflow prune")
add_test(NAME sim.sites_resync COMMAND kofn-sites --seeds 2 --bias "fire calm no_versioning prune")
add_test(NAME sim.sites_resume COMMAND kofn-sites --seeds 12 --bias resume)
add_test(NAME sim.sites_twice COMMAND kofn-sites --seed 4711 --twice)
add_test(NAME sim.sites_mutant COMMAND kofn-sites --mutants --mutant rules_not_refreshed)
# The limit on file sizes kills the seed's process at its first write.
add_test(NAME sim.sites_mutant_death COMMAND sh -c "ulimit -c 0; ulimit -f 0; \"$0\" \"$@\"; echo exit $?"
  $<TARGET_FILE:kofn-sites> --mutants --mutant extras_unseen --seeds 1)
set_tests_properties(sim.sites_mutant_death PROPERTIES PASS_REGULAR_EXPRESSION "DIED.*exit 1\n")
set_tests_properties(sim.sites sim.sites_more sim.sites_twice sim.sites_mutant sim.sites_mutant_death sim.sites_fire
                     sim.sites_churn sim.sites_requests sim.sites_audit sim.sites_prune sim.sites_resync sim.sites_resume
                     PROPERTIES LABELS sim TIMEOUT 600 FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}")
set_property(TEST sim.sites_more APPEND PROPERTY LABELS slow)
