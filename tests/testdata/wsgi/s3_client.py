"""Stores and fetches objects with boto3, and prints one result for each.

Usage: s3_client.py URL SECRET BUCKET KEY...
"""

import sys

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

url, secret, bucket, *keys = sys.argv[1:]
s3 = boto3.client(
    "s3",
    endpoint_url=url,
    aws_access_key_id="test",
    aws_secret_access_key=secret,
    region_name="us-east-1",
    config=Config(signature_version="s3v4", s3={"addressing_style": "path"}),
)
for key in keys:
    body = key.encode() * 20_000
    try:
        s3.put_object(Bucket=bucket, Key=key, Body=body)
        print("ok" if s3.get_object(Bucket=bucket, Key=key)["Body"].read() == body else "changed")
    except ClientError as error:
        print(error.response["Error"]["Code"])
