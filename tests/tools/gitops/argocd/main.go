// The application controller and the repository server of Argo CD, without its CLI, UI and other servers.
package main

import (
	"os"

	controller "github.com/argoproj/argo-cd/v3/cmd/argocd-application-controller/commands"
	repository "github.com/argoproj/argo-cd/v3/cmd/argocd-repo-server/commands"
)

func main() {
	newCommand := controller.NewCommand
	if os.Getenv("ARGOCD_BINARY_NAME") == "argocd-repo-server" {
		newCommand = repository.NewCommand
	}
	if err := newCommand().Execute(); err != nil {
		os.Exit(1)
	}
}
