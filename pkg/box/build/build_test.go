package build

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

// TestInstructions builds Dockerfiles whose last step prints what the others have done. All share
// one cache, and the ARG TEST is the number of each.
func TestInstructions(t *testing.T) {
	b := Builder{Engine: enginetest.Start(t), Dir: t.TempDir()}
	packed := imagetest.Layer(t, map[string]string{"inner": ""})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(packed) }))
	defer server.Close()
	for n, test := range []struct{ steps, want string }{
		{"ARG TEST\nWORKDIR /w$TEST\nRUN pwd", "\n/w0\n"},
		{"ARG TEST\nWORKDIR /w$TEST\nRUN pwd", "\n/w1\n"},
		{"COPY link optional* /to/\nRUN ls /to; cat /to/*", "\nlink\ntext"},
		{"COPY *.txt /bin\nRUN ls /bin/*.txt", "/bin/3.txt"},
		{"COPY *.txt /bin\nRUN ls /bin/*.txt", "/bin/4.txt"},
		{"ADD --unpack=false link /", "requires BuildKit"},
		{"COPY --parents dir/./file /", "requires BuildKit"},
		{"COPY optional* /to/", "no source files were specified"},
		{"COPY --chown=1000 dir /app\nRUN busybox stat -c %u:%g /app /app/file", "\n1000:1000\n1000:1000\n"},
		{"COPY --chmod=all dir /", "use an octal mode"},
		{"COPY --chown=7:8 dir/file /bin/a/b/\nRUN busybox stat -c %u:%g /bin /bin/a /bin/a/b", "\n0:0\n7:8\n7:8\n"},
		{"COPY --chown=7:8 dir/file /a/b/name\nRUN busybox stat -c %u:%g /a /a/b", "\n7:8\n7:8\n"},
		{"COPY dir/file link /to", "must be a directory and end with a /"},
		{"RUN --mount=type=cache,target=/c true", "the --mount option requires BuildKit"},
		{"FROM --platform=linux/s390x busybox", "cannot build a stage for linux/s390x"},
		{"FROM --platform=$BUILDPLATFORM busybox", "requires BuildKit"},
		{"ENV A=b", "build-args [TEST] were not consumed"},
		{"ADD " + server.URL + "/a.tar /to/\nCOPY . /to\nRUN rm /to/*.txt; echo $(ls -A /to)", "\na.tar dir link\n"},
		{"ADD --checksum=sha256:00 " + server.URL + "/a.tar /", "has the checksum"},
		{"ENV A=b\nCOPY <<END /one\n\"$A\"\nEND\nCOPY <<'END' /two\n$A\nEND\nRUN cat /one /two", "\n\"b\"\n$A\n"},
		{"RUN <<END\na=6\necho $((a*7))\nEND", "\n42\n"},
		{"RUN <<END\n#!/bin/busybox awk -f\nBEGIN { print 6*7 }\nEND", "\n42\n"},
	} {
		files := imagetest.Layer(t, map[string]string{
			"Dockerfile": "FROM busybox\n" + test.steps, ".dockerignore": "Dockerfile\n.*", "dir/": "", "dir/file": "text", "link": "-> dir/file",
			strconv.Itoa(n) + ".txt": "",
		})
		var out bytes.Buffer
		_, err := b.Run(t.Context(), Options{Args: map[string]*string{"TEST": new(strconv.Itoa(n))}}, bytes.NewReader(files), &out)
		if got := fmt.Sprint(&out, err); !strings.Contains(got, test.want) {
			t.Errorf("%s\nwant %q", got, test.want)
		}
	}
}
