"""second_site.py: a thief overwrites one object, deletes another for good and removes a user. The site burns twice."""
import re

from lab import OBJECTS, PUT, READ, site_file, take

WEBHOOK = """import http.server
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(204)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", 8000), Hook).serve_forever()
"""
HOOK = "kofn config set webhooks.hook.url=http://127.0.0.1:8000"


def backed_up(lab):
    main = lab.single_host("main")
    lab.single_host("backup")
    rules = "lifecycle: {expire_days: 9}, notifications: {webhook: hook, events: s3:ObjectCreated:*}"
    main.sh(f"""{HOOK}; kofn user add alice >/dev/null
                echo 'buckets: {{photos: {{versioning: enabled, {rules}}}}}' | kofn catalog apply -
                {PUT}; {OBJECTS}/second -T /etc/hosts""")
    prepare, connect, start = take("use/backup.md")
    lab.follow(connect, start, typed=site_file(lab.follow(prepare)))
    assert "2 versions" in main.sh("kofn replicate verify --deep")
    then = main.sh("date +%s.%N").strip()
    main.sh(f"{OBJECTS}/first -T /etc/passwd")
    main.sh(take("recover/deleted.md", "From the second site")[0].replace("2h ago", f"@{then}"), typed="yes\n")
    main.sh(f"{READ}; kofn replicate wait; kofn config export saved; kofn catalog export >saved/lost.yaml")
    return main


def play(lab):
    def new_main():
        del lab["main"]
        first.carry("saved", lab.single_host("main"))
        return lab["main"]

    first, backup = backed_up(lab), lab["backup"]
    then = first.sh("date +%s.%N").strip()
    first.sh(f"""{OBJECTS}/first -T /etc/passwd; kofn user rm alice
                 id=$({OBJECTS}/second -I | sed -n 's/x-amz-version-id: \\(\\w*\\).*/\\1/p')
                 {OBJECTS}/second?versionId=$id -X DELETE
                 kofn replicate wait; systemctl poweroff""")

    key, drill = take("recover/site.md", "Test the restore")
    access_key, secret_key = re.findall(r"(?i)key: +(\S+)", backup.sh(key))
    spare = new_main()
    spare.sh(drill.replace("ACCESS-KEY", access_key).replace("SECRET-KEY", secret_key))
    spare.sh(f"{OBJECTS}/first | cmp - /etc/passwd; systemctl poweroff")

    rotate, connect, restore, resume = take("recover/site.md", "Restore a lost site")
    main = new_main()
    lab.follow(connect, typed=site_file(lab.follow(rotate)))
    main.sh(restore)
    main.sh(resume, typed="yes\n")
    main.sh(f"{OBJECTS}/first | cmp - /etc/passwd; kofn replicate wait; systemctl poweroff")

    connect, restore, resume = take("recover/site.md", "Restore after a break-in")
    main = new_main()
    main.sh(HOOK)
    main.sh("cat >hook.py; python3 -u hook.py >events 2>/dev/null &", typed=WEBHOOK)
    lab.follow(connect, typed=site_file(lab.follow(rotate)))
    main.sh(restore.replace("2026-03-01 14:30", f"@{then}"))
    main.sh(resume + "kofn replicate wait", typed="yes\n")
    main.sh(f"{READ}; {OBJECTS}/second | cmp - /etc/hosts; kofn user list | grep alice; kofn replicate verify --deep")
    main.sh("kofn bucket info photos | grep 'object lock: *off'")
    main.sh("kofn catalog plan saved/lost.yaml | grep 'Nothing to change'")
    main.sh(f"{OBJECTS}/third -T /etc/hosts")
    main.wait("grep -q third events")
    assert main.sh("cat events").count("eventName") == 1
    main.sh("kofn replicate wait")
    backup.sh("".join(take("recover/site.md", "Fail over")))
    backup.sh("""curl -fsS -u "APPKEY:$(cat app.key)" http://127.0.0.1:9000/photos/fourth -T /usr/bin/curl""")
    repair, enable = take("recover/site.md", "Fail back")
    main.sh(repair.replace("ACCESS-KEY", access_key).replace("SECRET-KEY", secret_key), typed="yes\n")
    backup.sh(enable)
    main.sh(f"{READ}; {OBJECTS}/fourth | cmp - /usr/bin/curl")
