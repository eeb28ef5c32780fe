# These tests hold today's build against released commits, which are built from the repository's history.
set(environment KOFN_BIN=$<TARGET_FILE:kofn> KOFN_SWITCHES_BIN=$<TARGET_FILE:kofn-switches>
  KOFN_RELEASED_DIR=${CMAKE_BINARY_DIR}/released ${PYCACHE}
  PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/cluster/bed:${CMAKE_SOURCE_DIR}/tests/proof)

# Each further argument is NAME:FILE, and makes the test released.NAME with the suffix.
function(kofn_released_tests commit suffix)
  foreach(test build:release ${ARGN})
    string(REGEX MATCH "(.*):(.*)" test ${test})
    set(name released.${CMAKE_MATCH_1}${suffix})
    add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${CMAKE_MATCH_2}.py)
    set_tests_properties(${name} PROPERTIES LABELS "released;slow" TIMEOUT 900 COST 100 SKIP_RETURN_CODE 77
      ENVIRONMENT "${environment};KOFN_RELEASED_COMMIT=${commit}")
    if(CMAKE_MATCH_1 STREQUAL build)
      set_tests_properties(${name} PROPERTIES FIXTURES_SETUP ${commit} TIMEOUT 3600)
    else()
      set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED ${commit})
    endif()
  endforeach()
endfunction()

# These releases upgrade with all hosts stopped. tests/stored has their drives, and only other cases belong here.
kofn_released_tests(f969d0a _0_1 uploads:test_open_uploads wrong_key:test_wrong_key purge:test_purge
  rescue:test_rescue_released move:test_move gate:test_gate)
kofn_released_tests(879d91f _0_2 undecided:test_undecided quorum:test_quorum grown:test_grown policies:test_policies
  events:test_events)
kofn_released_tests(4fa5c83 _0_3 dialects:test_upgrade_dialects leap:test_upgrade_leap failed_keys:test_failed_keys
  stamps:test_stamps site_restore:test_site_restore)
kofn_released_tests(93e7455 _0_4 misread:test_misread slashes:test_upgrade_slashes keys:test_upgrade_keys
  grants:test_upgrade_grants old_backup:test_old_backup gate:test_gate)
# The last release. Only its hosts run beside today's, and they can go back even after the last one is upgraded.
kofn_released_tests(3490992e _0_5 upgrade:test_upgrade load:test_upgrade_load contention:test_mixed_contention
  sites:test_mixed_sites interface:test_interface cost:test_cost gate:test_gate
  old_backup:test_old_backup)
