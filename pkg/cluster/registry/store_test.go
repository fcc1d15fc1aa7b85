package registry_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// get is for calls that fail only if the test itself is broken.
func get[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// fill replaces the cluster's keys. It leaves out those with an empty value.
func fill(t *testing.T, store clientv3.KV, values map[string]string) {
	get(store.Delete(t.Context(), layout.Root, clientv3.WithPrefix()))
	var puts []clientv3.Op
	for key, value := range values {
		if value != "" {
			puts = append(puts, clientv3.OpPut(key, value))
		}
	}
	get(store.Txn(t.Context()).Then(puts...).Commit())
}

func TestDamagedKeysAreNamed(t *testing.T) {
	store, ca := storetest.Start(t).Client(), get(pki.NewCA(nil))
	const settings = `{"maxReplicas":1,"certLifetime":1000000000000,"replicas":{"n1":"10.0.0.1"}}`
	trust := fmt.Sprintf(`{"cas":%q}`, pki.Encode(ca.Cert))
	whole := map[string]string{layout.FormatKey: layout.Format, layout.Settings: settings, layout.Trust: trust, layout.CAKeys: get(ca.Encode())}
	fill(t, store, whole)
	if err := registry.CheckKeys(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	for key, values := range map[string][]string{
		layout.FormatKey: {""},
		layout.Settings:  {"", `{"reserved":1,` + settings[1:], strings.Replace(settings, ":1,", ":0,", 1), strings.Replace(settings, "replicas", "other", 1)},
		layout.Trust:     {"", `{"revoked":1,` + trust[1:], "{}"},
		layout.CAKeys:    {"", pki.Encode(ca.Cert)},
	} {
		for _, value := range values {
			damaged := maps.Clone(whole)
			damaged[key] = value
			fill(t, store, damaged)
			err := registry.CheckKeys(t.Context(), store)
			damage, ok := errors.AsType[*registry.DamageError](err)
			if !ok || damage.Key != key || (damage.Problem == "is missing") != (value == "") {
				t.Errorf("%s=%.60q: %v", key, value, err)
			}
		}
	}
	whole[layout.FormatKey] = "99"
	fill(t, store, whole)
	if err := registry.CheckKeys(t.Context(), store); err == nil || errors.As(err, new(*registry.DamageError)) {
		t.Errorf("a later format: %v", err)
	}
}

func TestRecordsOfNodes(t *testing.T) {
	store, ctx := storetest.Start(t).Client(), t.Context()
	fill(t, store, map[string]string{
		layout.Nodes + "down": `{"name":"down"}`,
		layout.Nodes + "odd":  `{"name":"odd"}`, layout.Live + "odd": "[]",
		layout.Nodes + "up": `{"name":"up"}`, layout.Live + "up": `{"bootID":"b"}`,
	})
	entries, _, err := registry.List(ctx, store)
	if err != nil || len(entries) != 3 {
		t.Fatal(entries, err)
	}
	down, odd, up := entries[0].Status, entries[1].Status, entries[2].Status
	if down != nil || len(odd.Problems) != 1 || up.BootID != "b" || up.Problems != nil {
		t.Errorf("down %+v, odd %+v, up %+v", down, odd, up)
	}

	changed := get(registry.Change(ctx, store, "up", func(n *registry.Node) error {
		if !n.Leaving {
			get(store.Put(ctx, layout.Nodes+"up", `{"name":"up","leaving":true}`))
		}
		n.Moves++
		return nil
	}))
	if !changed.Leaving || changed.Moves != 1 {
		t.Errorf("a change overwrote a concurrent one: %+v", changed)
	}
	errRefused := errors.New("refused")
	_, err = registry.Change(ctx, store, "up", func(n *registry.Node) error {
		n.Moves++
		return errRefused
	})
	if stored, _, _ := registry.Get(ctx, store, "up"); !errors.Is(err, errRefused) || stored.Moves != 1 {
		t.Errorf("after a refused change: %+v, %v", stored, err)
	}
	if _, err := registry.Change(ctx, store, "gone", nil); !errors.Is(err, registry.UnknownError("gone")) {
		t.Errorf("a change of an unknown node: %v", err)
	}

	get(store.Put(ctx, layout.Nodes+"odd", "[]"))
	_, _, listErr := registry.List(ctx, store)
	if _, _, getErr := registry.Get(ctx, store, "odd"); listErr == nil || getErr == nil {
		t.Errorf("an unreadable record: %v, %v", listErr, getErr)
	}
}
