// Package omaha is version 3 of the Omaha update protocol, with the attributes that CoreOS
// and Flatcar added. It carries policy only: which version a node should run, and how its
// update went. Nothing in a response is trusted; what a node installs is verified by TUF.
// updated is the client and updateserver the server.
package omaha

import (
	"encoding/xml"
	"fmt"
	"io"
	"strings"
)

// DefaultAppID identifies corebox to an Omaha server.
const DefaultAppID = "{6c1f0b52-83d7-4e0a-9b46-c07e5a2d31f8}"

// Protocol is the version that requests and responses state.
const Protocol = "3.0"

// MaxMessage is the size limit of a request or response, in bytes.
const MaxMessage = 64 << 10

// Values of status attributes.
const (
	StatusOK           = "ok"
	StatusNoUpdate     = "noupdate"
	StatusUnknownApp   = "error-unknownApplication"
	StatusUnknownGroup = "error-unknownApplicationOrGroup"
	StatusUnregistered = "error-instanceRegistrationFailed"
)

// A Request is what a node posts.
type Request struct {
	XMLName   xml.Name     `xml:"request"`
	Protocol  string       `xml:"protocol,attr"`
	IsMachine string       `xml:"ismachine,attr,omitempty"`
	OS        OS           `xml:"os"`
	Apps      []AppRequest `xml:"app"`
}

// OS describes the node's platform.
type OS struct {
	Platform string `xml:"platform,attr"`
	Arch     string `xml:"arch,attr,omitempty"`
}

// An AppRequest is the part of a request that concerns one application.
type AppRequest struct {
	ID          string         `xml:"appid,attr"`
	Version     string         `xml:"version,attr"`
	Track       string         `xml:"track,attr"` // the node's group
	MachineID   string         `xml:"machineid,attr"`
	Alias       string         `xml:"machinealias,attr,omitempty"`
	BootID      string         `xml:"bootid,attr,omitempty"`
	Board       string         `xml:"board,attr,omitempty"`     // from which Nebraska takes the architecture
	Platform    string         `xml:"_platform,attr,omitempty"` // corebox: a manifest.Platform; "" for the default one
	Ping        *Ping          `xml:"ping"`
	UpdateCheck *struct{}      `xml:"updatecheck"`
	Events      []EventRequest `xml:"event"`
}

// A Ping says that the node is in use.
type Ping struct {
	Active string `xml:"active,attr,omitempty"`
}

// A Response has one AppResponse for each AppRequest.
type Response struct {
	XMLName  xml.Name      `xml:"response"`
	Protocol string        `xml:"protocol,attr"`
	Server   string        `xml:"server,attr,omitempty"`
	DayStart DayStart      `xml:"daystart"`
	Apps     []AppResponse `xml:"app"`
}

// DayStart is the server's time of day.
type DayStart struct {
	ElapsedSeconds string `xml:"elapsed_seconds,attr"`
}

// An AppResponse acknowledges each element of an AppRequest.
type AppResponse struct {
	ID          string       `xml:"appid,attr"`
	Status      string       `xml:"status,attr"`
	Ping        *Ack         `xml:"ping"`
	UpdateCheck *UpdateCheck `xml:"updatecheck"`
	Events      []Ack        `xml:"event"`
}

// An Ack acknowledges a ping or an event.
type Ack struct {
	Status string `xml:"status,attr"`
}

// An UpdateCheck offers a version, or none.
type UpdateCheck struct {
	Status   string    `xml:"status,attr"`
	Hold     string    `xml:"_hold,attr,omitempty"` // corebox: why a newer version is not offered yet
	URLs     *URLs     `xml:"urls"`
	Manifest *Manifest `xml:"manifest"`
}

// URLs lists the prefixes of package names.
type URLs struct {
	URLs []URL `xml:"url"`
}

// A URL is one download location.
type URL struct {
	Codebase string `xml:"codebase,attr"`
}

// A Manifest describes the offered version.
type Manifest struct {
	Version  string    `xml:"version,attr"`
	Packages []Package `xml:"packages>package"`
}

// A Package is a file to download, for clients other than updated.
type Package struct {
	Name     string `xml:"name,attr"`
	SHA256   string `xml:"hash_sha256,attr,omitempty"`
	Size     int64  `xml:"size,attr"`
	Required bool   `xml:"required,attr"`
}

// ReadRequest decodes a request of at most MaxMessage bytes. Like ReadResponse it ignores
// unknown elements and attributes, which every implementation has.
func ReadRequest(r io.Reader) (Request, error) {
	var request Request
	if err := decode(r, &request, &request.Protocol); err != nil {
		return Request{}, fmt.Errorf("cannot read the Omaha request: %w", err)
	}
	return request, nil
}

// ReadResponse decodes a response of at most MaxMessage bytes.
func ReadResponse(r io.Reader) (Response, error) {
	var response Response
	if err := decode(r, &response, &response.Protocol); err != nil {
		return Response{}, fmt.Errorf("cannot read the Omaha response: %w", err)
	}
	return response, nil
}

func decode[T Request | Response](r io.Reader, message *T, protocol *string) error {
	data, err := io.ReadAll(io.LimitReader(r, MaxMessage+1))
	if err != nil {
		return err
	}
	if len(data) > MaxMessage {
		return fmt.Errorf("it is larger than %d bytes", MaxMessage)
	}
	if err := xml.Unmarshal(data, message); err != nil {
		return fmt.Errorf("invalid XML: %.200s", err)
	}
	if !strings.HasPrefix(*protocol, "3.") {
		return fmt.Errorf("protocol %.20q is not version 3", *protocol)
	}
	return nil
}

// SameApp compares application IDs, which are UUIDs in either case, with or without braces.
func SameApp(a, b string) bool {
	return strings.EqualFold(strings.Trim(a, "{}"), strings.Trim(b, "{}"))
}

// ToSemver spells 1.0.0~rc1 as 1.0.0-rc1: Nebraska accepts semantic versions only.
func ToSemver(version string) string { return strings.Replace(version, "~", "-", 1) }

// FromSemver undoes ToSemver.
func FromSemver(version string) string { return strings.Replace(version, "-", "~", 1) }
