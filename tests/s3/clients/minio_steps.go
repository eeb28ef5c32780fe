// minio_steps.go ADDRESS BUCKET STEP: one step of minio_go.py, over HTTPS and with keys of the client.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"os"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

const mib, small, large = 1 << 20, 300001, 40*mib + 7

var (
	ctx    = context.Background()
	s3     = must(minio.New(os.Args[1], &minio.Options{Creds: credentials.NewEnvAWS(), Secure: true}))
	bucket = os.Args[2]
	keyA   = must(encrypt.NewSSEC(bytes.Repeat([]byte("a"), 32)))
	keyB   = must(encrypt.NewSSEC(bytes.Repeat([]byte("b"), 32)))
)

func must[T any](value T, err error) T {
	holds(err == nil, err)
	return value
}

func holds(condition bool, what ...any) {
	if !condition {
		panic(fmt.Sprintln(what...))
	}
}

func dataOf(size int) []byte {
	data := make([]byte, size)
	rand.New(rand.NewSource(int64(size))).Read(data)
	return data
}

func put(name string, data []byte, size int, key encrypt.ServerSide) {
	options := minio.PutObjectOptions{ServerSideEncryption: key, PartSize: 5 * mib}
	must(s3.PutObject(ctx, bucket, name, bytes.NewReader(data), int64(size), options))
}

func open(name string, key encrypt.ServerSide) *minio.Object {
	return must(s3.GetObject(ctx, bucket, name, minio.GetObjectOptions{ServerSideEncryption: key}))
}

// reads compares the whole object, and then pieces across the borders of units, stripes and parts.
func reads(name string, want []byte, key encrypt.ServerSide) {
	holds(bytes.Equal(must(io.ReadAll(open(name, key))), want), name, "differs")
	object, piece := open(name, key), make([]byte, 100)
	holds(must(object.Stat()).Size == int64(len(want)), name, "has another size")
	for _, at := range []int{5*mib - 50, 131000, 65500, 1} {
		if at+len(piece) < len(want) {
			must(object.ReadAt(piece, int64(at)))
			holds(bytes.HasPrefix(want[at:], piece), name, "differs at", at)
		}
	}
}

func from(name string, key encrypt.ServerSide) minio.CopySrcOptions {
	if key != nil && key.Type() != encrypt.SSEC {
		key = nil
	}
	return minio.CopySrcOptions{Bucket: bucket, Object: name, Encryption: key}
}

func to(name string, key encrypt.ServerSide) minio.CopyDestOptions {
	return minio.CopyDestOptions{Bucket: bucket, Object: name, Encryption: key}
}

func refused(err error) {
	holds(minio.ToErrorResponse(err).StatusCode == http.StatusBadRequest, "not refused with 400:", err)
}

var steps = map[string]func(){
	"bucket": func() { must(0, s3.MakeBucket(ctx, bucket, minio.MakeBucketOptions{})) },
	"objects": func() {
		for _, size := range []int{0, 1, 16, 131040, 131072, small} {
			put("small", dataOf(size), size, keyA)
			reads("small", dataOf(size), keyA)
		}
	},
	"multipart": func() {
		for _, announced := range []int{large, -1} {
			put("large", dataOf(large), announced, keyA)
			reads("large", dataOf(large), keyA)
		}
	},
	"wrong_keys": func() {
		for _, name := range []string{"small", "large"} {
			for _, key := range []encrypt.ServerSide{nil, keyB} {
				_, err := io.ReadAll(open(name, key))
				refused(err)
				_, err = open(name, key).Stat()
				refused(err)
				_, err = s3.CopyObject(ctx, to("copy", nil), from(name, key))
				refused(err)
			}
		}
	},
	"copy": func() {
		for _, old := range []encrypt.ServerSide{nil, encrypt.NewSSE(), keyA} {
			put("source", dataOf(small), small, old)
			for _, key := range []encrypt.ServerSide{nil, encrypt.NewSSE(), keyB} {
				must(s3.CopyObject(ctx, to("copy", key), from("source", old)))
				reads("copy", dataOf(small), key)
			}
			must(s3.CopyObject(ctx, to("source", keyB), from("source", old)))
			reads("source", dataOf(small), keyB)
			must(s3.CopyObject(ctx, to("source", nil), from("source", keyB)))
			reads("source", dataOf(small), nil)
		}
	},
	"compose": func() {
		span := from("large", keyA)
		span.MatchRange, span.Start, span.End = true, 3, 6*mib
		must(s3.ComposeObject(ctx, to("composed", keyB), span, from("small", keyA)))
		reads("composed", append(dataOf(large)[3:6*mib+1], dataOf(small)...), keyB)
	},
	"remove": func() {
		all := s3.ListObjects(ctx, bucket, minio.ListObjectsOptions{})
		for failure := range s3.RemoveObjects(ctx, bucket, all, minio.RemoveObjectsOptions{}) {
			panic(failure.Err)
		}
		must(0, s3.RemoveBucket(ctx, bucket))
	},
}

func main() { steps[os.Args[3]]() }
