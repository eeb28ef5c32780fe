"""test_terraform.py: Terraform's AWS provider manages a bucket, in a namespace from which it cannot reach Amazon."""
import os
import pathlib
import shutil
import subprocess

import pytest

from wire import expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(400), pytest.mark.unshare("--net")]

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache")) / "kofn-terraform"
FILE = """
terraform {
  required_providers { aws = { source = "registry.terraform.io/hashicorp/aws" } }
}
variable "team" {}
provider "aws" {
  s3_use_path_style = true
  max_retries       = 1
}
resource "aws_s3_bucket" "photos" {
  bucket = "photos"
  tags   = { team = var.team }
}
resource "aws_s3_bucket_versioning" "photos" {
  bucket = aws_s3_bucket.photos.id
  versioning_configuration { status = "Enabled" }
}
"""


@pytest.fixture
def tofu():
    if not (CACHE / "bin/tofu").exists() and shutil.which("micromamba"):
        subprocess.run(["micromamba", "create", "-qy", "-p", CACHE, "--override-channels", "-c", "conda-forge",
                        "opentofu", "terraform-provider-aws"], capture_output=True)
    return shutil.which(CACHE / "bin/tofu") or pytest.skip("micromamba cannot get OpenTofu and the AWS provider")


def test_bucket_with_tags(work, tofu):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    (work / "main.tf").write_text(FILE)
    with running() as c:
        env = {"HOME": work, "AWS_ENDPOINT_URL": c.hosts[0].s3, "AWS_REGION": "us-east-1",
               "AWS_ACCESS_KEY_ID": c.access_key, "AWS_SECRET_ACCESS_KEY": c.secret_key,
               "AWS_EC2_METADATA_DISABLED": "true"}

        def run(*words, team="one"):
            done = subprocess.run([tofu, *words, "-no-color"], env=env | {"TF_VAR_team": team}, cwd=work,
                                  capture_output=True, text=True)
            assert done.returncode == 0, done

        run("init", "-plugin-dir", CACHE / "plugins")
        for team in ("one", "two"):
            run("apply", "-auto-approve", team=team)
            assert f"<Value>{team}</Value>".encode() in expect(c.request("GET", "/photos?tagging"), 200).body
        assert b"Enabled" in c.request("GET", "/photos?versioning").body
        run("destroy", "-auto-approve", team="two")
        expect(c.request("HEAD", "/photos"), 404)
