package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Decode is the inverse of Change.Raft. The entry that leaves a joint configuration has no
// steps. Decode fails on anything that this version does not understand in full.
func Decode(e *raftpb.Entry) (Change, *raftpb.ConfChangeV2, error) {
	var change Change
	if e.GetType() != raftpb.EntryConfChangeV2 {
		return change, nil, fmt.Errorf("unknown entry type %v", e.GetType())
	}
	v2 := &raftpb.ConfChangeV2{}
	if err := proto.Unmarshal(e.Data, v2); err != nil || len(v2.Changes) == 0 {
		return change, v2, err
	}
	if err := decodeStrictly(v2.Context, &change); err != nil {
		return change, nil, err
	}
	for _, step := range change.Steps {
		if !slices.Contains([]Verb{Add, Promote, Demote, Update, Remove}, step.Verb) {
			return change, nil, fmt.Errorf("unknown membership change %q", step.Verb)
		}
	}
	return change, v2, nil
}

// Refusal is what raft is given in place of a committed change that Apply rejected.
func Refusal() *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: proto.Uint64(0)}}}
}

func decodeStrictly[T any](data []byte, into *T) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	return decoder.Decode(into)
}
