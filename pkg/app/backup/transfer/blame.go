package transfer

import (
	"fmt"
	"strings"
)

// unusable begins the text of a failure, which is all that a client gets of it.
const unusable = "the data of the snapshot does not work: "

// BlameSnapshot marks the failure of a Fetch that another snapshot may not have.
func BlameSnapshot(failure error) error { return fmt.Errorf("%s%w", unusable, failure) }

// BlamesSnapshot reports whether a node has used BlameSnapshot. Release 0.8.0 does not.
func BlamesSnapshot(failure error) bool { return strings.Contains(failure.Error(), unusable) }
