# These tests open the drives and backups in data/, which the releases have written. They build no release.
foreach(name drives backups)
  add_test(NAME stored.${name} COMMAND ${Python3_EXECUTABLE} -m pytest -sv test_${name}.py
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(stored.${name} PROPERTIES LABELS stored FAIL_REGULAR_EXPRESSION "${SANITIZER_WORDS}"
    ENVIRONMENT "KOFN_BIN=$<TARGET_FILE:kofn>;${PYCACHE};PYTEST_DISABLE_PLUGIN_AUTOLOAD=1")
  kofn_schedule(stored.${name} ${CMAKE_CURRENT_SOURCE_DIR}/test_${name}.py)
endforeach()
