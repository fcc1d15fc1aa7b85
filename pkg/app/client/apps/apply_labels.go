package apps

import "context"

func (a *DirectoryChange) planLabels(context.Context) (*part, error) { return nil, nil }
