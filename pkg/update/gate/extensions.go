package gate

import (
	"os"

	"github.com/corebox-os/corebox/pkg/disk/extension"
)

// surveyExtensions covers those that the node names and this version offers. Only one that was
// merged before an update counts against it.
func (n Node) surveyExtensions(s survey) {
	root := os.DirFS(n.root)
	catalog, _ := extension.ReadCatalog(root) // the advisory check reports the errors
	named, _ := extension.Configured(root)
	for _, e := range catalog {
		switch {
		case named[e.Name] == nil:
		case e.IsMerged(root):
			s[extensionPrefix+e.Name] = result{}
		default:
			s[extensionPrefix+e.Name] = result{problem: "not merged"}
		}
	}
}
