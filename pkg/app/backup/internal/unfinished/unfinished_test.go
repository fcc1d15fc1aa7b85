package unfinished

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

// A server has the files of the repository /bucket/shop, for REST and for S3.
type server map[string]bool

func (s server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/bucket/shop/")
	below := func(prefix string) []string {
		return slices.DeleteFunc(slices.Collect(maps.Keys(s)), func(name string) bool { return !strings.HasPrefix(name, prefix) })
	}
	switch {
	case r.Header.Get("Authorization") == "":
		w.WriteHeader(http.StatusForbidden)
	case r.URL.Query().Has("list-type"):
		_, _ = fmt.Fprint(w, "<ListBucketResult>")
		for _, name := range below(strings.TrimPrefix(r.URL.Query().Get("prefix"), "shop/")) {
			_, _ = fmt.Fprintf(w, "<Contents><Key>shop/%s</Key></Contents>", name)
		}
		_, _ = fmt.Fprint(w, "</ListBucketResult>")
	case strings.HasSuffix(name, "/"):
		var files []map[string]string
		for _, name := range below(name) {
			files = append(files, map[string]string{"name": path.Base(name)})
		}
		_ = json.NewEncoder(w).Encode(files)
	case !s[name]:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodDelete:
		delete(s, name)
		if strings.HasPrefix(r.Header.Get("Authorization"), "AWS") {
			w.WriteHeader(http.StatusNoContent)
		}
	}
}

func TestOnlyKeysThatOpenNothingAreRemoved(t *testing.T) {
	variables := map[string]string{"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key", "AWS_DEFAULT_REGION": "here", "RESTIC_REST_USERNAME": "me"}
	for _, others := range []string{"", "config", "data/ab/abcd", "index/1", "snapshots/1"} {
		names := slices.Sorted(strings.FieldsSeq(others + " keys/1 keys/2"))
		want := strings.Join(names, " ")
		if others == "" {
			want = ""
		}
		dir := t.TempDir()
		fsynctest.Write(t, dir, strings.Join(names, " "))
		err := RemoveKeys(t.Context(), project.Backup{Repository: dir})
		require.Equal(t, others == "", err == nil, err)
		require.Equal(t, cmp.Or(want, "none"), fsynctest.Files(t, dir))

		for _, kind := range []string{"rest:", "s3:"} {
			files := server{}
			for _, name := range names {
				files[name] = true
			}
			remote := httptest.NewServer(files)
			err := RemoveKeys(t.Context(), project.Backup{Repository: kind + remote.URL + "/bucket/shop", Environment: variables})
			remote.Close()
			require.Equal(t, others == "", err == nil, "%s %v", kind, err)
			require.Equal(t, want, strings.Join(slices.Sorted(maps.Keys(files)), " "), kind)
		}
	}
}
