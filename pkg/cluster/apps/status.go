// Package apps is the way to the applications of a cluster.
package apps

import (
	"github.com/corebox-os/corebox/pkg/cluster/internal/appstatus"
	"github.com/corebox-os/corebox/pkg/cluster/internal/nodeapi"
)

type (
	// A Transport reaches the noded of a node.
	Transport = nodeapi.Transport
	// A Request is one that a Transport sends.
	Request = nodeapi.Request
	// A Reader finds out what applications do.
	Reader = appstatus.Reader
	// A Depth says how much a Reader finds out.
	Depth = appstatus.Depth
	// An Application is the status of one, with the judge's findings.
	Application = appstatus.Application
	Service     = appstatus.Service
	Certificate = appstatus.Certificate
	Data        = appstatus.Data
)

// The depths. Each includes those before it.
const (
	Public = appstatus.Public // what every role can read in the store
	Brief  = appstatus.Brief  // what the containers do now
	Sized  = appstatus.Sized  // the data
	Full   = appstatus.Full   // CPU, memory, backups and tags
)
