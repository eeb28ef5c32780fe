# These tests hold today's build against the released commit, which released.build makes from the repository's history.
set(environment KOFN_BIN=$<TARGET_FILE:kofn> KOFN_RELEASED_DIR=${CMAKE_BINARY_DIR}/released
  PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/cluster PYTHONDONTWRITEBYTECODE=1)
add_test(NAME released.build COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/release.py)
add_test(NAME released.interface COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_interface.py)
add_test(NAME released.upgrade COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_upgrade.py)
add_test(NAME released.checksums COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_mixed_checksums.py)
add_test(NAME released.tls COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_mixed_tls.py)
add_test(NAME released.sse COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_sse.py)
set_tests_properties(released.build released.sse released.tls released.interface released.checksums released.upgrade
  PROPERTIES LABELS released TIMEOUT 900 COST 100 SKIP_RETURN_CODE 77 ENVIRONMENT "${environment}")
set_tests_properties(released.build PROPERTIES FIXTURES_SETUP released)
set_tests_properties(released.sse released.tls released.interface released.checksums released.upgrade PROPERTIES
  FIXTURES_REQUIRED released)
add_test(NAME released.rescue COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_rescue_released.py)
add_test(NAME released.level COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_level.py)
add_test(NAME released.move COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_move.py)
set_tests_properties(released.move released.rescue released.level PROPERTIES
  LABELS released TIMEOUT 900 SKIP_RETURN_CODE 77 ENVIRONMENT "${environment}" FIXTURES_REQUIRED released)

# The upgrade also starts from the second released commit.
add_test(NAME released.load COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_upgrade_load.py)
add_test(NAME released.load_second COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_upgrade_load.py)
set_tests_properties(released.load released.load_second PROPERTIES
  LABELS released TIMEOUT 900 COST 100 SKIP_RETURN_CODE 77 ENVIRONMENT "${environment}" FIXTURES_REQUIRED released)
set_property(TEST released.load_second APPEND PROPERTY ENVIRONMENT KOFN_RELEASED_COMMIT=661c1bf)
