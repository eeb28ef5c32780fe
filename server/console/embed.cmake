# embed.cmake: lists the files of web/ as rows of the table in files.c, where #embed supplies their bytes. It runs when
# CMake configures, so that linters find the rows without a build.
block()
  set(type.html text/html)
  set(type.css text/css)
  set(type.js text/javascript)
  set(type.svg image/svg+xml)
  file(GLOB_RECURSE files CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/web/*)
  list(FILTER files INCLUDE REGEX "/[a-z_]+\\.(html|css|js|svg)$")
  set(rows "")
  foreach(path ${files})
    cmake_path(RELATIVE_PATH path BASE_DIRECTORY ${CMAKE_CURRENT_LIST_DIR}/web OUTPUT_VARIABLE name)
    cmake_path(GET path EXTENSION extension)
    string(APPEND rows "{\"/${name}\", \"${type${extension}}\", (const uint8_t[]){\n"
      "#embed <server/console/web/${name}> suffix(,)\n0}},\n")
  endforeach()
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/made/console_files.inc CONTENT "@rows@" @ONLY)
  set_source_files_properties(${CMAKE_CURRENT_LIST_DIR}/files.c PROPERTIES INCLUDE_DIRECTORIES ${CMAKE_BINARY_DIR}/made
    COMPILE_OPTIONS --embed-dir=${CMAKE_SOURCE_DIR})
endblock()
