package apps

import "context"

func (a *DirectoryChange) planOS(context.Context) (*part, error) { return nil, nil }
