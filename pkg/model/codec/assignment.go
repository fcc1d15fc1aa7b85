package codec

import (
	"fmt"
	"strconv"
	"strings"
)

// A Ref has the fields of project.AssignmentRef. It is stored wherever a rollout has the digest of a config, with the sets in hex:
//
//	DOCUMENT                         a config
//	DOCUMENT+SERVICES                some services of an application
//	DOCUMENT+SERVICES+KEPT           a step towards those
//	DOCUMENT+0+KEPT+FETCHES          a step that only stops services and fetches images
//	drifted                          a config that the node is to apply again
type Ref[Set ~uint64] struct {
	Document  string
	Services  Set
	Partial   bool
	Kept      string
	Fetches   Set
	IsDrifted bool
}

// Encode returns the stored form.
func (r Ref[Set]) Encode() string {
	switch {
	case r.IsDrifted:
		return "drifted"
	case r.Fetches != 0:
		return fmt.Sprintf("%s+0+%s+%x", r.Document, r.Kept, uint64(r.Fetches))
	case r.Partial:
		return fmt.Sprintf("%s+%x+%s", r.Document, uint64(r.Services), r.Kept)
	case r.Services == 0:
		return r.Document
	}
	return fmt.Sprintf("%s+%x", r.Document, uint64(r.Services))
}

// DecodeRef undoes Encode.
func DecodeRef[Set ~uint64](text string) Ref[Set] {
	if text == "drifted" {
		return Ref[Set]{IsDrifted: true}
	}
	document, rest, _ := strings.Cut(text, "+")
	digits, kept, partial := strings.Cut(rest, "+")
	services, err := strconv.ParseUint(digits, 16, 64)
	if err != nil {
		return Ref[Set]{Document: document}
	}
	kept, digits, _ = strings.Cut(kept, "+")
	fetches, _ := strconv.ParseUint(digits, 16, 64) // most have none
	return Ref[Set]{document, Set(services), partial, kept, Set(fetches), false}
}
