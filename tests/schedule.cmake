# Which tests `./run test` leaves out, and in which order the tests start.

# A test is slow if it takes more than about 2 s of processor time, or uses a program that `./run test` does not install.
# `.ci/run` selects the slow tests by their other label, which for a cluster test is its folder.
set(slow
  # access
  admin_gate console console_rights evaluation mc_admin mc_admin_minio minio_verdicts openid policies policy_overrides
  s3_auth s3_policy_keys user_dialects
  # commands
  bench_cmd bench_goals bucket_access bucket_restore config_errors import import_access import_drive_formats
  catalog_revoked import_drives import_minio import_prefetch odd_store remedies saved_input
  # drives
  damaged_log direct_writes drive_faults drive_files drive_return full_drives hung_read index_log index_path segments
  start_cost syscall_order
  # faults
  chaos clock_doubt clock_leap crash_points degraded hung list mid_get nothing_left pull race
  # heal
  heal_kinds heal_outage heal_queue purge scrub sealed
  # host
  minio_debris minio_histories minio_remove
  descriptors memory minio_serving minio_start minio_swap old_cpu old_kernel reload reload_load rolling_restart shutdown
  minio_evidence minio_settings start_refusals stop_early
  # lost
  lost_names rescue stranded
  # members
  clones clones_admitted copies first_start members_names partitions replace_after replace_all replace_host
  write_quorum
  # moves
  bucket_move bucket_move_faults bucket_move_kills bucket_move_late bucket_move_load bucket_move_orders
  # network
  distance http_wire peer_refusals proxies smuggling
  # notify
  notify_order
  # observe
  logs
  # replicate
  backup_cases history real_stores replicate replicate_command replicate_deletes replicate_failed replicate_faults
  replicate_late replicate_status site_damage site_drill site_fence_lost site_lineage site_lists
  site_markers site_record_lost site_record_old
  site_restore site_short_drill site_successor store_gaps store_habits
  # s3
  checksums conditional_deletes foreign http_lists lifecycle lifecycle_versions many_parts multipart older_versions
  s3_copy s3_many s3_names s3_settings streams)
list(TRANSFORM slow PREPEND cluster.)
if(TARGET storage.object.put.wide_test)
  list(APPEND slow unit.storage.object.put.wide_test unit.storage.drive.index.segment_test)
endif()
set_property(TEST ${slow} manual.follow sim.short sim.races sim.moves sim.thin tree.ci APPEND PROPERTY LABELS slow)
set_property(TEST ${slow} manual.follow PROPERTY TIMEOUT 1800) # In CI they share the cores with other suites.

# Most tests wait more than they compute, so `./run test` gives CTest six slots for each core. The longest tests start
# first (COST is about their seconds), so that the run does not end with one of them alone. CTest passes over a test of
# several slots as long as smaller ones are left, so only the simulator, which keeps every core busy, asks for more.
set_tests_properties(sim.races sim.short PROPERTIES PROCESSORS 2)
set_tests_properties(cluster.minio_swap cluster.remedies cluster.site_drill cluster.site_restore cluster.import_minio
  cluster.store_habits cluster.replicate_faults cluster.backup_cases PROPERTIES COST 250)
set_tests_properties(cluster.real_stores cluster.replicate_late cluster.site_damage PROPERTIES COST 250 TIMEOUT 3600)
set_tests_properties(cluster.crash_points cluster.drive_return cluster.s3_auth PROPERTIES COST 90)
set_tests_properties(cluster.clock_leap cluster.clones cluster.damaged_log cluster.descriptors cluster.mc_admin_minio
  cluster.config_errors cluster.copies cluster.http_lists cluster.lifecycle cluster.purge
  cluster.replace_all cluster.rescue cluster.s3_copy cluster.s3_settings cluster.shutdown cluster.evaluation
  cluster.replicate cluster.replicate_command cluster.replicate_deletes cluster.replicate_status PROPERTIES COST 60)
set_tests_properties(cluster.admin_gate cluster.bench_cmd cluster.bucket_move_faults cluster.bucket_move_kills
  cluster.degraded cluster.drive_faults cluster.heal_kinds cluster.heal_outage cluster.lost_names cluster.multipart
  cluster.notify_order cluster.notify_receivers cluster.older_versions cluster.pools cluster.proxies cluster.pull
  cluster.scrub cluster.segments cluster.syscall_order unit.storage.cluster.cluster_main_test PROPERTIES COST 40)
set_tests_properties(cluster.bucket_move cluster.bucket_move_late cluster.bucket_move_load cluster.bucket_move_orders
  cluster.clock_doubt cluster.drive_files cluster.hung cluster.memory cluster.mid_get cluster.notify_events
  cluster.object_lock cluster.s3_acls unit.server.http.life_main_test unit.storage.net.chunk_server_main_test
  PROPERTIES COST 25)

# A cluster test gives up a minute before its limit, so that it can still report where it was.
get_directory_property(names TESTS)
list(FILTER names INCLUDE REGEX "^cluster\\.")
foreach(name ${names})
  get_test_property(${name} TIMEOUT seconds)
  math(EXPR seconds "${seconds} - 60")
  set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT KOFN_TEST_LIMIT_S=${seconds})
endforeach()
