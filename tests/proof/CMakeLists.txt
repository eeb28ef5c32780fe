# The proof suites preload these libraries into hosts, and find them in KOFN_TOOLS_DIR.
add_custom_target(proof_tools)
foreach(tool io_fault cut_at clock_fault slow_clock)
  add_library(kofn_${tool} SHARED ${tool}.c)
  target_link_libraries(kofn_${tool} PRIVATE ${CMAKE_DL_LIBS})
  target_compile_options(kofn_${tool} PRIVATE -O2 -Wall -Wextra -Wshadow)
  set_target_properties(kofn_${tool} PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
  add_dependencies(proof_tools kofn_${tool})
endforeach()
