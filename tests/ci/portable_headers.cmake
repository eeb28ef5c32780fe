# Names each precompiled header of the project through the include path. With the clone's path in it, the header and all
# files that use it would miss ccache in every other clone.
function(target_precompile_headers)
  string(REPLACE "${CMAKE_SOURCE_DIR}/" "<" arguments "${ARGV}")
  list(TRANSFORM arguments APPEND ">" REGEX "^<.*\\.h$")
  _target_precompile_headers(${arguments})
endfunction()
