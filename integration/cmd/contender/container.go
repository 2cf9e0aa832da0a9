package main

import "github.com/kolkstreams/kolk/internal/instance/container"

func init() { fitContainer = container.LimitGo }
