package apply

import (
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// ErrUnknown is returned for a request that only a newer version can apply. The member has to
// stop, since other members may have applied it.
var ErrUnknown = errors.New("this version does not know the request")

// checkKnown looks for request types outside etcd's schema. Unknown fields deeper in a request
// come from clients, which must not be able to stop a member, and are ignored as in etcd.
func checkKnown(r *etcdserverpb.InternalRaftRequest) error {
	unknown := r.ProtoReflect().GetUnknown()
	if len(unknown) == 0 {
		return nil
	}
	field, _, length := protowire.ConsumeField(unknown)
	v2, err := v2store.Unwrap(r)
	if err != nil || v2 == nil || length != len(unknown) || v2.Op < v2store.OpSet || v2.Op > v2store.OpCompareDelete {
		return fmt.Errorf("%w in field %d", ErrUnknown, field)
	}
	return nil
}
