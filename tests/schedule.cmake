# These tests sweep many cases or faults and take more than half of the processor time. `./run test` leaves them and
# the released tests to `./run test --all`.
set_property(TEST cluster.bench_cmd cluster.bucket_move_kills cluster.config_errors cluster.crash_points cluster.degraded
  cluster.drive_faults cluster.heal_outage cluster.list cluster.notify_order cluster.proxies cluster.pull cluster.purge
  cluster.race cluster.rescue cluster.s3_auth cluster.stop_early cluster.syscall_order manual.follow
  cluster.minio_swap cluster.real_stores cluster.store_habits
  cluster.site_damage cluster.site_drill cluster.site_restore
  cluster.distance cluster.first_start cluster.foreign cluster.import_minio cluster.odd_store cluster.replicate_faults
  cluster.index_path cluster.start_cost cluster.evaluation cluster.replicate cluster.s3_copy cluster.shutdown
  cluster.import_access cluster.import_drives cluster.full_drives cluster.remedies cluster.clones_admitted
  cluster.admin_gate cluster.http_lists cluster.bucket_move_load cluster.lost_names cluster.drive_return
  cluster.replace_all cluster.bucket_move_faults cluster.replicate_deletes cluster.replicate_status
  cluster.reload_load cluster.replicate_late
  cluster.backup_cases
  cluster.history cluster.old_cpu
  cluster.minio_verdicts cluster.replicate_failed cluster.lifecycle_versions APPEND PROPERTY LABELS slow)

# Most tests wait more than they compute, so `./run test` gives CTest six slots for each core. The longest tests start
# first (COST is about their seconds), so that the run does not end with one of them alone. CTest passes over a test of
# several slots as long as smaller ones are left, so only the simulator, which keeps every core busy, asks for more.
set_tests_properties(sim.races sim.short PROPERTIES PROCESSORS 2)
set_tests_properties(cluster.minio_swap cluster.remedies PROPERTIES COST 250 TIMEOUT 1200)
set_tests_properties(cluster.real_stores cluster.replicate_late PROPERTIES COST 250 TIMEOUT 3600)
set_tests_properties(cluster.crash_points cluster.drive_return cluster.s3_auth sim.build PROPERTIES COST 90)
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
