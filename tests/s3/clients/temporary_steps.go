// temporary_steps.go: the step of temporary.py that minio-go takes.
package main

import (
	"context"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx, endpoint := context.Background(), os.Getenv("ENDPOINT")
	limited := must(credentials.NewSTSAssumeRole(endpoint, credentials.STSAssumeRoleOptions{
		AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY"),
		Policy: os.Getenv("POLICY")}))
	web := must(credentials.NewSTSWebIdentity(endpoint, func() (*credentials.WebIdentityToken, error) {
		return &credentials.WebIdentityToken{Token: os.Getenv("WEB_TOKEN")}, nil
	}))
	for key, refusal := range map[*credentials.Credentials]string{limited: "AccessDenied", web: ""} {
		s3 := must(minio.New(strings.TrimPrefix(endpoint, "http://"), &minio.Options{Creds: key}))
		must(s3.PutObject(ctx, "box", "in/go", strings.NewReader("data"), 4, minio.PutObjectOptions{}))
		link := must(s3.PresignedGetObject(ctx, "box", "in/go", time.Minute, nil))
		if status := must(http.Get(link.String())).StatusCode; status != 200 {
			panic(status)
		}
		_, err := s3.PutObject(ctx, "box", "out", strings.NewReader("data"), 4, minio.PutObjectOptions{})
		if minio.ToErrorResponse(err).Code != refusal {
			panic(err)
		}
	}
}
