package api

import (
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// A storedEngine has one running container, "web", with a volume, a network and a port.
// Its databases are edited between restarts.
type storedEngine struct {
	t        *testing.T
	config   engine.Config
	engine   *engine.Engine
	web      engine.Record
	manifest v1.Hash // of its image
}

func newStoredEngine(t *testing.T) *storedEngine {
	s := &storedEngine{t: t, config: enginetest.Config(t)}
	s.engine = enginetest.Open(t, s.config)
	t.Cleanup(func() {
		for _, id := range s.engine.Unreadable() {
			s.check(s.engine.RemoveUnreadable(id))
		}
		for _, c := range s.engine.List() {
			s.check(s.engine.Remove(c, engine.Removal{Force: true}))
		}
		s.call("POST /networks/prune", "", 200, "")
		s.check(s.engine.Close())
	})
	enginetest.Load(t, s.engine)
	s.call("POST /networks/create", `{"Name":"back"}`, 201, "")
	s.call("POST /containers/create?name=web", `{"Image":"busybox","Cmd":["/bin/busybox","sleep","3600"],"ExposedPorts":{"80/tcp":{}},
		"HostConfig":{"Binds":["data:/data"],"NetworkMode":"back","PublishAllPorts":true}}`, 201, "")
	s.call("POST /containers/web/start", "", 204, "")
	s.web = s.engine.List()[0].Record()
	i, err := s.engine.Images.Find("busybox")
	s.check(err)
	s.manifest = i.Manifest
	return s
}

// pullAgain does the last step of a pull.
func (s *storedEngine) pullAgain() {
	_, err := s.engine.Images.Add(s.t.Context(), s.manifest, "")
	s.check(err)
}

func (s *storedEngine) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *storedEngine) call(route, body string, code int, want string) {
	s.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	(&API{Engine: s.engine, Registry: &registry.Client{}, Log: s.config.Log}).Handler().ServeHTTP(w, r)
	if w.Code != code || !strings.Contains(w.Body.String(), want) {
		s.t.Fatalf("%s: %d %s; want %d %s", route, w.Code, w.Body, code, want)
	}
}

// edit changes a value while no engine runs, and returns the old one.
func (s *storedEngine) edit(file, bucket, key string, change func(string) string) (old string) {
	db, err := bbolt.Open(filepath.Join(s.config.Root, file), 0o600, nil)
	s.check(err)
	s.check(errors.Join(db.Update(func(tx *bbolt.Tx) error {
		old = string(tx.Bucket([]byte(bucket)).Get([]byte(key)))
		return tx.Bucket([]byte(bucket)).Put([]byte(key), []byte(change(old)))
	}), db.Close()))
	return old
}

func (s *storedEngine) restart(file, bucket, key string, change func(string) string) (old string) {
	s.check(s.engine.Close())
	old = s.edit(file, bucket, key, change)
	s.engine = enginetest.Open(s.t, s.config)
	return old
}

func (s *storedEngine) wantLayers(want bool) {
	s.t.Helper()
	if layers, err := os.ReadDir(s.config.Root + "/images/layers"); err != nil || len(layers) > 0 != want {
		s.t.Fatalf("layers: %v, %v", layers, err)
	}
}

func valueOf(text string) func(string) string { return func(string) string { return text } }

func TestUnknownFieldsAreKept(t *testing.T) {
	s := newStoredEngine(t)
	s.restart("box.db", "containers", s.web.ID, strings.NewReplacer(`"Host":{`, `"Future":1,"Host":{"Future":2,`, `"Mounts":[{`, `"Mounts":[{"Future":3,`).Replace)
	s.restart("images/images.db", "images", s.web.ImageID, strings.NewReplacer(`{`, `{"Future":4,`).Replace)
	s.call("POST /containers/web/update", `{"RestartPolicy":{"Name":"unless-stopped"}}`, 200, "")
	s.call("POST /containers/web/stop?t=0", "", 204, "")
	s.pullAgain()
	stored := s.restart("box.db", "containers", s.web.ID, strings.Clone) + s.restart("images/images.db", "images", s.web.ImageID, strings.Clone)
	if strings.Count(stored, `"Future"`) != 4 || !strings.Contains(stored, "unless-stopped") {
		t.Error(stored)
	}
}

func TestUnreadableContainer(t *testing.T) {
	s := newStoredEngine(t)
	otherType := strings.NewReplacer(`"Restarts":0`, `"Restarts":{}`).Replace
	for _, damage := range []func(string) string{otherType, valueOf("\x00garbage"), valueOf("null"), valueOf(`{"ID":"` + s.web.ID + `"}`)} {
		good := s.restart("box.db", "containers", s.web.ID, damage)
		s.call("GET /info", "", 200, "cannot read the record of container "+s.web.ID)
		s.call("DELETE /containers/"+s.web.ID, "", 409, "rm --force")
		s.call("POST /volumes/create", `{"Name":"unrelated"}`, 201, "")
		s.call("POST /volumes/prune?filters="+`{"all":{"true":true}}`, "", 200, `"VolumesDeleted":["unrelated"]`)
		s.call("POST /images/prune?filters="+`{"dangling":{"false":true}}`, "", 200, `"ImagesDeleted":[]`)
		s.call("POST /networks/prune", "", 200, `"NetworksDeleted":[]`)
		if kept := s.restart("box.db", "containers", s.web.ID, valueOf(good)); kept != damage(good) {
			t.Fatalf("the record became %q", kept)
		}
		s.call("GET /containers/web/json", "", 200, `"Running":true`)
	}
	s.restart("box.db", "containers", s.web.ID, otherType)
	s.call("POST /volumes/create", `{"Name":"unrelated"}`, 201, "")
	s.call("DELETE /volumes/unrelated", "", 204, "")
	s.call("POST /networks/create", `{"Name":"unrelated"}`, 201, "")
	s.call("POST /networks/prune", "", 200, `["unrelated"]`)
	s.call("GET /networks/back", "", 200, s.web.Networks["back"].IPAddress.String())
	s.call("POST /containers/create?name=web", `{"Image":"busybox","Cmd":["true"]}`, 409, s.web.ID)
	used, err := s.engine.Images.Find(s.web.ImageID)
	require.NoError(t, err)
	require.ErrorContains(t, s.engine.DeleteImage(used.ID), "docker rm --force "+s.web.ID, "the kubelet cannot force it")
	s.call("DELETE /images/"+s.web.ImageID+"?force=1", "", 200, "Deleted")
	s.wantLayers(true)
	s.call("DELETE /containers/"+s.web.ID+"?force=1", "", 204, "")
	s.wantLayers(false)
	s.call("DELETE /volumes/data", "", 204, "")
	s.call("GET /info", "", 200, `"Warnings":null`)
}

func TestContainerKeepsAllVolumesOnlyIfBothOfItsRecordsAreDamaged(t *testing.T) {
	s := newStoredEngine(t)
	s.call("POST /volumes/create", `{"Name":"first"}`, 201, "")
	s.call("POST /volumes/create", `{"Name":"second"}`, 201, "")
	s.restart("box.db", "needs", s.web.ID, valueOf("")) // as from an earlier release
	good := s.restart("box.db", "containers", s.web.ID, valueOf("garbage"))
	s.call("DELETE /volumes/first", "", 204, "")
	s.restart("box.db", "needs", s.web.ID, valueOf("garbage"))
	s.call("DELETE /volumes/second", "", 409, s.web.ID)
	s.restart("box.db", "containers", s.web.ID, valueOf(good))
}

func TestUnreadableImage(t *testing.T) {
	s := newStoredEngine(t)
	s.call("DELETE /containers/web?force=1", "", 204, "")
	for _, damage := range []string{"{", "null", `{"Size":"large"}`} {
		s.restart("images/images.db", "images", s.web.ImageID, valueOf(damage))
		s.call("GET /images/json", "", 200, "[]")
		s.call("GET /info", "", 200, "cannot read image "+s.web.ImageID)
		s.check(s.engine.Images.Write()()) // how every pull ends
		s.wantLayers(true)
		s.pullAgain()
		s.call("GET /images/busybox/json", "", 200, s.web.ImageID)
	}
	s.restart("images/images.db", "images", s.web.ImageID, valueOf("{"))
	s.call("DELETE /images/"+s.web.ImageID, "", 500, "unreadable image")
	s.call("DELETE /images/"+s.web.ImageID+"?force=1", "", 200, "Deleted")
	s.wantLayers(false)
}

func TestUnreadableNetwork(t *testing.T) {
	s := newStoredEngine(t)
	for name, code := range map[string]int{"back": 404, "bridge": 200} {
		n, err := s.engine.Networks.Find(name)
		s.check(err)
		good := s.restart("box.db", "networks", n.ID, strings.NewReplacer(`"Internal":false`, `"Internal":"partly"`).Replace)
		s.call("GET /info", "", 200, "cannot read the record of network "+n.ID)
		s.call("GET /networks/"+n.ID, "", code, "")
		s.call("GET /containers/web/json", "", 200, `"Running":true`)
		if kept := s.restart("box.db", "networks", n.ID, valueOf(good)); !strings.Contains(kept, "partly") {
			t.Errorf("the record became %q", kept)
		}
	}
}

func TestUnreadableNetworkKeepsItsNameAndSubnetUntilItIsRemoved(t *testing.T) {
	s := newStoredEngine(t)
	n, err := s.engine.Networks.Find("back")
	s.check(err)
	subnet := `"IPAM":{"Config":[{"Subnet":"` + n.IPAM.Config[0].Subnet.String() + `"}]}`
	s.restart("box.db", "networks", n.ID, strings.NewReplacer(`"Internal":false`, `"Internal":"partly"`).Replace)
	s.call("POST /networks/create", `{"Name":"back"}`, 403, "docker network rm "+n.ID)
	s.call("DELETE /networks/back", "", 403, "stop the container web")
	s.restart("box.db", "networks", n.ID, valueOf("garbage"))
	s.call("POST /networks/create", `{"Name":"other",`+subnet+`}`, 403, "overlaps")
	s.call("POST /containers/web/stop?t=0", "", 204, "")
	s.call("DELETE /networks/"+n.ID, "", 204, "")
	s.call("GET /info", "", 200, `"Warnings":null`)
	s.call("POST /networks/create", `{"Name":"back",`+subnet+`}`, 201, "")
	s.call("POST /containers/web/start", "", 204, "")
}

func TestUnreadableVolume(t *testing.T) {
	s := newStoredEngine(t)
	s.call("POST /volumes/create", `{"Name":"bad"}`, 201, "")
	s.check(os.WriteFile(s.config.Root+"/volumes/metadata.db", nil, 0o600))
	for _, damage := range []string{"", "null", `{"Name":"bad","Options":1}`} {
		s.check(os.WriteFile(s.config.Root+"/volumes/bad/volume.json", []byte(damage), 0o600))
		s.call("POST /volumes/create", `{"Name":"good"}`, 201, "")
		s.call("GET /volumes", "", 200, `"Name":"bad"`)
		s.call("GET /info", "", 200, "cannot read the record of volume bad")
		s.call("POST /containers/create", `{"Image":"busybox","HostConfig":{"Binds":["bad:/data"]}}`, 500, "to keep its data")
		s.call(`POST /volumes/prune?filters={"all":["true"]}`, "", 200, `"VolumesDeleted":["good"]`)
	}
	s.call("DELETE /volumes/bad", "", 204, "")
	s.call("GET /info", "", 200, `"Warnings":null`)
}

func TestNewerDatabaseFormat(t *testing.T) {
	for _, file := range []string{"box.db", "images/images.db"} {
		s := &storedEngine{t: t, config: enginetest.Config(t)}
		s.check(enginetest.Open(t, s.config).Close())
		if format := s.edit(file, "meta", "format", valueOf("2")); format != "1" {
			t.Errorf("%s has format %q", file, format)
		}
		if _, err := engine.Open(s.config); err == nil || !strings.Contains(err.Error(), file+` has format "2"`) {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestPruneKeepsAVolumeThatIsBoundElsewhere(t *testing.T) {
	s := newStoredEngine(t)
	s.call("POST /volumes/create", `{"Name":"target"}`, 201, "")
	s.call("POST /volumes/create", `{"Name":"alias","DriverOpts":{"type":"none","o":"bind","device":"`+s.engine.Volumes.Path("target")+`"}}`, 201, "")
	s.call(`POST /volumes/prune?filters={"all":["true"]}`, "", 200, `"VolumesDeleted":[]`)
	s.call("DELETE /volumes/alias", "", 204, "")
	elsewhere := t.TempDir()
	s.check(syscall.Mount(s.engine.Volumes.Path("target"), elsewhere, "", syscall.MS_BIND, ""))
	s.call(`POST /volumes/prune?filters={"all":["true"]}`, "", 200, `"VolumesDeleted":[]`)
	s.check(syscall.Unmount(elsewhere, syscall.MNT_DETACH))
	s.call(`POST /volumes/prune?filters={"all":["true"]}`, "", 200, `"VolumesDeleted":["target"]`)
}

func TestDatabaseThatHasLostAllRecords(t *testing.T) {
	config := enginetest.Config(t)
	require.NoError(t, enginetest.Open(t, config).Close())
	require.NoError(t, os.MkdirAll(config.Root+"/containers/"+engine.NewID(), 0o700))
	path := config.Root + "/box.db"
	zeroed, err := os.ReadFile(path)
	require.NoError(t, err)
	clear(zeroed[2*os.Getpagesize():])
	for _, data := range [][]byte{nil, zeroed} {
		require.NoError(t, os.WriteFile(path, data, 0o600))
		_, err = engine.Open(config)
		require.ErrorContains(t, err, "move it away")
		require.NoError(t, os.Remove(path))
	}
	_, err = engine.Open(config)
	require.ErrorContains(t, err, "is missing")
	require.NoError(t, os.RemoveAll(config.Root+"/containers"))
	require.NoError(t, enginetest.Open(t, config).Close())
}
