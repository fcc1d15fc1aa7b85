package version

import "errors"

// Previous is the only earlier release that this one runs beside, and that a node can fall back to.
//
// What exists only for that release is in the files named previous.go, or has "version.Previous" in its comment.
// The next release deletes all of that, and changes this file.
const Previous = "0.10.0"

// ErrTooOld is about a node whose release is older than Previous.
var ErrTooOld = errors.New("it runs a release of corebox before " + Previous + ", and must go by way of " + Previous + ": " +
	"in your clone, run 'git checkout 62a6b2e7', follow its docs/migrating/from-earlier-releases.md, and then return to your branch")
