package printer

import (
	"encoding/hex"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// pair writes a key and its value as people see them.
func (p *Printer) pair(kv *mvccpb.KeyValue) {
	for i, text := range [][]byte{kv.GetKey(), kv.GetValue()} {
		if i == 0 && p.ValueOnly {
			continue
		}
		if p.hex {
			text = escape(text)
		}
		p.Out.Write(text)
		p.Out.Write([]byte{'\n'})
	}
}

func escape(text []byte) []byte {
	escaped := make([]byte, 0, 4*len(text))
	for i := range text {
		escaped = hex.AppendEncode(append(escaped, `\x`...), text[i:i+1])
	}
	return escaped
}

// Put writes the answer to a put.
func (p *Printer) Put(r *clientv3.PutResponse) error {
	return p.print((*pb.PutResponse)(r), func() { p.simplePut((*pb.PutResponse)(r)) })
}

func (p *Printer) simplePut(r *pb.PutResponse) {
	fmt.Fprintln(p.Out, "OK")
	if r.GetPrevKv() != nil {
		p.pair(r.PrevKv)
	}
}

// Delete writes the answer to a deletion.
func (p *Printer) Delete(r *clientv3.DeleteResponse) error {
	return p.print((*pb.DeleteRangeResponse)(r), func() { p.simpleDelete((*pb.DeleteRangeResponse)(r)) })
}

func (p *Printer) simpleDelete(r *pb.DeleteRangeResponse) {
	fmt.Fprintln(p.Out, r.GetDeleted())
	for _, kv := range r.GetPrevKvs() {
		p.pair(kv)
	}
}

// Get writes the answer to a get.
func (p *Printer) Get(r *clientv3.GetResponse) error {
	return p.print((*pb.RangeResponse)(r), func() { p.simpleGet((*pb.RangeResponse)(r)) })
}

func (p *Printer) simpleGet(r *pb.RangeResponse) {
	for _, kv := range r.GetKvs() {
		p.pair(kv)
	}
}

// Txn writes the answer to a transaction.
func (p *Printer) Txn(r *clientv3.TxnResponse) error {
	response := (*pb.TxnResponse)(r)
	if p.format == "json" {
		return p.json(jsonTxn(response))
	}
	return p.print(response, func() { p.simpleTxn(response) })
}

func (p *Printer) simpleTxn(r *pb.TxnResponse) {
	verdict := "FAILURE"
	if r.GetSucceeded() {
		verdict = "SUCCESS"
	}
	fmt.Fprintln(p.Out, verdict)
	for _, op := range r.GetResponses() {
		fmt.Fprintln(p.Out)
		switch response := op.GetResponse().(type) {
		case *pb.ResponseOp_ResponseDeleteRange:
			p.simpleDelete(response.ResponseDeleteRange)
		case *pb.ResponseOp_ResponsePut:
			p.simplePut(response.ResponsePut)
		case *pb.ResponseOp_ResponseRange:
			p.simpleGet(response.ResponseRange)
		case *pb.ResponseOp_ResponseTxn:
			p.simpleTxn(response.ResponseTxn)
		}
	}
}

// Watch writes the events that came together.
func (p *Printer) Watch(r *clientv3.WatchResponse) error {
	if p.format == "protobuf" {
		return p.protobuf(&pb.WatchResponse{
			Header: r.Header, Events: r.Events,
			CompactRevision: r.CompactRevision, Canceled: r.Canceled, Created: r.Created,
		})
	}
	return p.print(r, func() {
		for _, event := range r.Events {
			fmt.Fprintln(p.Out, event.GetType())
			if event.GetPrevKv() != nil {
				p.pair(event.PrevKv)
			}
			p.pair(event.GetKv())
		}
	})
}
