package registry

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
)

func TestAsk(t *testing.T) {
	tag := serve(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if user, password, _ := r.BasicAuth(); user != "me" || password != "secret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if r.URL.Path == "/v1/search" {
			fmt.Fprintf(w, `{"results": [{"name": "tools/%s", "star_count": %s}]}`, r.FormValue("q"), r.FormValue("n"))
			return
		}
		next.ServeHTTP(w, r)
	})
	host, ctx := tag.RegistryStr(), context.Background()
	me := &authn.Basic{Username: "me", Password: "secret"}
	var c Client
	if err := c.Login(ctx, "http://"+host+"/v1/", me); err != nil {
		t.Error(err)
	}
	if err := c.Login(ctx, host, &authn.Basic{Username: "me", Password: "wrong"}); err == nil || !strings.Contains(err.Error(), "401") {
		t.Errorf("a wrong password: %v", err)
	}

	pushed := imagetest.Image(t, map[string]string{"file": ""})
	if err := remote.Write(tag, pushed, remote.WithAuth(me)); err != nil {
		t.Fatal(err)
	}
	digest, err := pushed.Digest()
	if err != nil {
		t.Fatal(err)
	}
	found, platforms, err := c.Inspect(ctx, tag, me)
	if err != nil || found.Digest != digest || len(platforms) != 1 || platforms[0].OS != "linux" {
		t.Errorf("%+v, %v, %v", found, platforms, err)
	}

	if tags, err := c.Tags(ctx, tag, me); err != nil || len(tags) != 1 || tags[0] != tag.TagStr() {
		t.Errorf("tags %v, %v", tags, err)
	}

	results, err := c.Search(ctx, host+"/hello", 3, me)
	if err != nil || len(results) != 1 || results[0].Name != "tools/hello" || results[0].StarCount != 3 {
		t.Errorf("%+v, %v", results, err)
	}
}
