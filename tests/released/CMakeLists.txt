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

set(upgrades upgrade:test_upgrade level:test_level)
kofn_released_tests(f969d0a "" ${upgrades} checksums:test_mixed_checksums tls:test_mixed_tls sse:test_sse
  rescue:test_rescue_released move:test_move)
kofn_released_tests(879d91f _third ${upgrades} undecided:test_undecided
  quorum:test_quorum grown:test_grown policies:test_policies rights:test_rights events:test_events)
kofn_released_tests(4fa5c83 _fourth ${upgrades}
  dialects:test_upgrade_dialects import:test_import_again leap:test_upgrade_leap clone:test_mixed_clone
  failed_keys:test_failed_keys stamps:test_stamps site_restore:test_site_restore sites:test_mixed_sites
  trace:test_mixed_trace)
kofn_released_tests(93e7455 _fifth ${upgrades} clone_crash:test_clone_crash misread:test_misread
  contention:test_mixed_contention slashes:test_upgrade_slashes keys:test_upgrade_keys grants:test_upgrade_grants
  old_backup:test_old_backup)
# The last release. Its level is still today's, so its hosts can go back even after the last one is upgraded.
kofn_released_tests(3490992e _sixth ${upgrades} interface:test_interface load:test_upgrade_load cost:test_cost)
