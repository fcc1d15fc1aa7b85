package printer

import (
	"encoding/json"
	"io"
	"iter"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Range writes the answer to a get that comes in parts, each as soon as it is there. The
// first part has the header and the number of all keys. The output is that of one answer.
func (p *Printer) Range(parts iter.Seq2[*pb.RangeResponse, error]) error {
	count, keys := int64(0), 0
	for part, err := range parts {
		if err != nil {
			return err
		}
		first := part.Header != nil
		if first {
			count = part.Count
		}
		switch p.format {
		case "simple":
			p.simpleGet(part)
		case "fields":
			if first {
				p.header(part.Header)
			}
			for _, kv := range part.Kvs {
				p.keyValue("", kv)
			}
		case "protobuf": // messages behind one another are their union
			err = p.protobuf(&pb.RangeResponse{Header: part.Header, Kvs: part.Kvs})
		case "json":
			keys, err = p.jsonPart(part, keys)
		default:
			return p.unsupported()
		}
		if err != nil {
			return err
		}
	}
	end := &pb.RangeResponse{Count: count}
	switch p.format {
	case "fields":
		p.field("More", false)
		p.field("Count", count)
	case "protobuf":
		return p.protobuf(end)
	case "json":
		return p.jsonEnd(end, keys)
	}
	return nil
}

// jsonPart writes {"header":{...},"kvs":[{...}, as far as part goes behind so many keys.
func (p *Printer) jsonPart(part *pb.RangeResponse, keys int) (int, error) {
	if part.Header != nil {
		header, err := json.Marshal(&pb.RangeResponse{Header: part.Header})
		if err != nil {
			return 0, err
		}
		p.Out.Write(header[:len(header)-1])
	}
	for _, kv := range part.Kvs {
		before := ","
		if keys == 0 {
			before = `,"kvs":[`
		}
		text, err := json.Marshal(kv)
		if err != nil {
			return 0, err
		}
		io.WriteString(p.Out, before)
		if _, err := p.Out.Write(text); err != nil {
			return 0, err
		}
		keys++
	}
	return keys, nil
}

func (p *Printer) jsonEnd(end *pb.RangeResponse, keys int) error {
	if keys > 0 {
		io.WriteString(p.Out, "]")
	}
	text, err := json.Marshal(end)
	if err != nil {
		return err
	}
	if len(text) > len("{}") {
		text[0] = ','
	} else {
		text = text[1:]
	}
	_, err = p.Out.Write(append(text, '\n'))
	return err
}
