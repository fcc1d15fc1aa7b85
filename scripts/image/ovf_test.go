package main

import (
	"encoding/xml"
	"os"
	"slices"
	"strings"
	"testing"
)

type ovfElement struct {
	XMLName  xml.Name
	Attrs    []xml.Attr   `xml:",any,attr"`
	Children []ovfElement `xml:",any"`
}

// TestOVFStructure holds the descriptor to the rules of the OVF 1.1 schema (DMTF DSP8023) that
// apply to its elements: their order, what they require, and that extensions are optional.
func TestOVFStructure(t *testing.T) {
	text, err := os.ReadFile("corebox.ovf")
	if err != nil {
		t.Fatal(err)
	}
	var envelope ovfElement
	if err := xml.Unmarshal(text, &envelope); err != nil {
		t.Fatal(err)
	}
	// Children in their order, and @attributes; ? marks what is optional.
	schema := map[string]string{
		"Envelope":               "References DiskSection? NetworkSection? VirtualSystem",
		"References":             "File?",
		"File":                   "@id @href",
		"DiskSection":            "Info Disk?",
		"Disk":                   "@diskId @capacity",
		"NetworkSection":         "Info Network?",
		"Network":                "@name Description?",
		"VirtualSystem":          "@id Info Name? ProductSection? OperatingSystemSection? VirtualHardwareSection?",
		"ProductSection":         "Info Product? Vendor? Version? FullVersion? Property?",
		"Property":               "@key @type Label?",
		"OperatingSystemSection": "@id Info Description?",
		"VirtualHardwareSection": "Info System? Item?",
		"System":                 "ElementName InstanceID VirtualSystemIdentifier? VirtualSystemType?",
		"Item": "Address? AddressOnParent? AllocationUnits? AutomaticAllocation? Caption? Connection? Description? " +
			"ElementName HostResource? InstanceID Parent? ResourceSubType? ResourceType? VirtualQuantity?",
	}
	const ovf = "http://schemas.dmtf.org/ovf/envelope/1"
	var check func(e ovfElement)
	check = func(e ovfElement) {
		rule := schema[e.XMLName.Local]
		order, last := strings.Fields(strings.ReplaceAll(rule, "?", "")), 0
		var present []string
		for _, a := range e.Attrs {
			if a.Name.Space == ovf {
				present = append(present, "@"+a.Name.Local)
			}
		}
		for _, child := range e.Children {
			name := child.XMLName.Local
			if !strings.HasPrefix(child.XMLName.Space, "http://schemas.dmtf.org/") {
				if last = len(order); !slices.Contains(child.Attrs, xml.Attr{Name: xml.Name{Space: ovf, Local: "required"}, Value: "false"}) {
					t.Errorf("the extension %s is not marked optional", name)
				}
				continue
			}
			if slices.Index(order, name) < last {
				t.Errorf("%s is unknown or out of order in %s", name, e.XMLName.Local)
			}
			last, present = max(last, slices.Index(order, name)), append(present, name)
			check(child)
		}
		for name := range strings.FieldsSeq(rule) {
			if !strings.HasSuffix(name, "?") && !slices.Contains(present, name) {
				t.Errorf("%s lacks %s", e.XMLName.Local, name)
			}
		}
	}
	if envelope.XMLName != (xml.Name{Space: ovf, Local: "Envelope"}) {
		t.Fatalf("the root is %v", envelope.XMLName)
	}
	check(envelope)
}
