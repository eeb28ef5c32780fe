# staged.cmake: cpack runs this before it packs. Only the package holds /etc/kofn/kofn.yaml, because dpkg keeps the
# operator's changes to it and `cmake --install` would not.
set(ENV{SOURCE_DATE_EPOCH} ${CPACK_KOFN_EPOCH})
file(COPY ${CMAKE_CURRENT_LIST_DIR}/kofn.yaml DESTINATION ${CPACK_TEMPORARY_DIRECTORY}/etc/kofn NO_SOURCE_PERMISSIONS)
# The builder's umask must not decide who may read the files.
execute_process(COMMAND chmod -R u=rwX,go=rX,g-s ${CPACK_TEMPORARY_DIRECTORY} COMMAND_ERROR_IS_FATAL ANY)
if(NOT EXISTS ${CPACK_TEMPORARY_DIRECTORY}/usr/share/man)
  message(FATAL_ERROR "the package would lack its man pages; `./run package` installs the tools that write them")
endif()
