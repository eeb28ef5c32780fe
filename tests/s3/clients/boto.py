"""boto.py: boto3; the steps stand in boto_steps.py."""
import sys

from kit import WITH_ENCRYPTION, ScriptClient


class Boto(ScriptClient):
    script = "boto_steps.py"
    steps = WITH_ENCRYPTION
    interpreter = tool = sys.executable


CLIENT = Boto
