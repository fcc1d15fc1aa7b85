package transfer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file bounds the size of a Definition, both when a backup writes it and when a trial or a restore reads it.

const (
	// maxRecorded bounds the services of a Definition as JSON.
	maxRecorded = 60 << 20
	// maxValue bounds one service as JSON, with the contents of its files.
	maxValue = 2 * project.MaxFileBytes
)

// A Recorder collects the services of a Definition. While they are too large, it leaves out the files of the service that
// has the most, and after all files whole services. A restore takes what is left out from the application's history.
type Recorder struct {
	// Owner names the service that the snapshot is of, which is never left out.
	Owner   string
	records []record
}

// A record is a service with its size as JSON.
type record struct {
	service project.Service
	size    int
}

func recordOf(s project.Service) record {
	text, _ := json.Marshal(s) // it was JSON before
	return record{service: s, size: len(text)}
}

// Add takes a service with the contents of its files.
func (r *Recorder) Add(s project.Service) {
	r.records = append(r.records, recordOf(s))
	hasFiles := func(s project.Service) bool { return len(s.Files) > 0 }
	isOther := func(s project.Service) bool { return s.Name != r.Owner }
	for r.size() > maxRecorded {
		if at := r.largest(hasFiles); at >= 0 {
			r.records[at] = recordOf(r.records[at].service.WithoutFiles())
			continue
		}
		at := r.largest(isOther)
		if at < 0 {
			return
		}
		r.records = slices.Delete(r.records, at, at+1)
	}
}

// Services returns what is recorded, in the order in which it was added.
func (r *Recorder) Services() (services []project.Service) {
	return lists.Map(r.records, func(one record) project.Service { return one.service })
}

func (r *Recorder) size() (sum int) {
	for _, one := range r.records {
		sum += one.size
	}
	return sum
}

// largest returns the index of the largest record whose service matches, or -1.
func (r *Recorder) largest(matches func(project.Service) bool) int {
	found := -1
	for i, one := range r.records {
		isLarger := found < 0 || one.size > r.records[found].size
		if isLarger && matches(one.service) {
			found = i
		}
	}
	return found
}

// ReadDefinition reads the file in a snapshot of a service. A snapshot may have all files of all services there,
// which can be gigabytes. So it decodes one service at a time, and keeps what a Recorder would have written.
func ReadDefinition(in io.Reader, service string) (*Definition, error) {
	r := definitionReader{in: io.LimitedReader{R: in, N: maxValue}, recorder: Recorder{Owner: service}}
	r.decoder = json.NewDecoder(&r.in)
	err := r.readObject()
	if err != nil && r.in.N == 0 {
		err = fmt.Errorf("a value has more than %d MiB", maxValue>>20)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is invalid: %w", DefinitionPath, err)
	}
	r.definition.Services = r.recorder.Services()
	return &r.definition, nil
}

type definitionReader struct {
	in         io.LimitedReader // gets a new limit for each service
	decoder    *json.Decoder
	definition Definition
	recorder   Recorder
	count      int // of the services so far
}

func (r *definitionReader) readObject() error {
	first, err := r.decoder.Token()
	if err != nil {
		return err
	}
	if first != json.Delim('{') {
		return errors.New("it is no JSON object")
	}
	for r.decoder.More() {
		if err := r.readMember(); err != nil {
			return err
		}
	}
	_, err = r.decoder.Token()
	return err
}

func (r *definitionReader) readMember() error {
	key, err := r.decoder.Token()
	if err != nil {
		return err
	}
	switch key {
	case "revision":
		return r.decoder.Decode(&r.definition.Revision)
	case "manifest":
		return r.decoder.Decode(&r.definition.Manifest)
	case "replication":
		return r.decoder.Decode(&r.definition.Replication)
	case "services":
		return r.readServices()
	}
	return r.decoder.Decode(new(json.RawMessage)) // a later release may record more
}

func (r *definitionReader) readServices() error {
	first, err := r.decoder.Token()
	if err != nil || first == nil {
		return err
	}
	if first != json.Delim('[') {
		return errors.New("its services are no list")
	}
	for r.decoder.More() {
		r.count++
		if r.count > project.MaxServices {
			return fmt.Errorf("it has more than %d services", project.MaxServices)
		}
		r.in.N = maxValue
		var s project.Service
		if err := r.decoder.Decode(&s); err != nil {
			return err
		}
		r.recorder.Add(s)
	}
	_, err = r.decoder.Token()
	return err
}
