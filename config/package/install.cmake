# install.cmake: installs the files that follow from the prefix and from the built program.
set(tree "@made@/tree")
file(REMOVE_RECURSE "${tree}")
configure_file("@here@/kofn.service.in" "${tree}/lib/systemd/system/kofn.service" @ONLY)
set(emulator "@CMAKE_CROSSCOMPILING_EMULATOR@")
set(cross "@CMAKE_CROSSCOMPILING@")
if(NOT EXISTS "@KOFN_PYTHON@" OR (cross AND NOT emulator))
  message(WARNING "man pages, completion and the SBOM need python3, and in a cross build an emulator")
else()
  set(ENV{SOURCE_DATE_EPOCH} @epoch@)
  execute_process(COMMAND_ERROR_IS_FATAL ANY
    COMMAND "@KOFN_PYTHON@" -B "@here@/pages.py" "${tree}/share" ${emulator} "@CMAKE_BINARY_DIR@/kofn")
  execute_process(COMMAND_ERROR_IS_FATAL ANY
    COMMAND "@KOFN_PYTHON@" -B "@here@/sbom.py" "${tree}/share/doc/kofn" "@CPACK_PACKAGE_VERSION@" "@CMAKE_C_COMPILER@"
      "$ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/bin/kofn" @embedded@)
endif()
if(NOT CMAKE_INSTALL_PREFIX STREQUAL "/usr" AND EXISTS "${tree}/share/zsh")
  file(RENAME "${tree}/share/zsh/vendor-completions" "${tree}/share/zsh/site-functions")
endif()
# File by file, because a copied directory would pass its mode on to one that exists.
file(GLOB_RECURSE files RELATIVE "${tree}" "${tree}/*")
foreach(file ${files})
  get_filename_component(folder "${file}" DIRECTORY)
  file(INSTALL "${tree}/${file}" DESTINATION "${CMAKE_INSTALL_PREFIX}/${folder}")
endforeach()
file(REMOVE_RECURSE "${tree}")
