"""boto.py: boto3 as Debian packages it; the steps stand in boto_steps.py."""
import os
import subprocess

from kit import WITH_ENCRYPTION, ScriptClient


class Boto(ScriptClient):
    script = "boto_steps.py"
    steps = WITH_ENCRYPTION
    interpreter = tool = os.environ.get("KOFN_S3_PYTHON", "/usr/bin/python3")

    @classmethod
    def lacking(cls):
        done = subprocess.run([cls.interpreter, "-c", "import boto3"], capture_output=True)
        return None if done.returncode == 0 else f"{cls.interpreter} has no boto3"


CLIENT = Boto
