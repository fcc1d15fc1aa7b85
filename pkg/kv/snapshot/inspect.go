//go:build !client

package snapshot

import (
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
)

// Keys returns the values below a prefix that is not empty, by key. The caller must not modify them.
type Keys func(prefix string) (map[string][]byte, error)

// inspectAfter adds Inspect to the work of more, which may be nil.
func (o Options) inspectAfter(more func(*backend.Backend, *apply.Machine) error) func(*backend.Backend, *apply.Machine) error {
	if o.Inspect == nil {
		return more
	}
	return func(file *backend.Backend, machine *apply.Machine) error {
		if more != nil {
			if err := more(file, machine); err != nil {
				return err
			}
		}
		view := machine.Store.View()
		return o.Inspect(func(prefix string) (map[string][]byte, error) {
			values := map[string][]byte{}
			for v, err := range view.Range([]byte(prefix), []byte(clientv3.GetPrefixRangeEnd(prefix)), view.Rev) {
				if err != nil {
					return nil, err
				}
				values[string(v.Key())] = v.Value()
			}
			return values, nil
		})
	}
}
