#!/bin/sh
# A stub credential plug-in. Its Nth run prints the Nth line of ~/responses, or the last one, and adds a line to ~/runs.
echo $KUBERNETES_EXEC_INFO >> "$HOME/runs"
echo "log in at https://login.example" >&2
head -n $(wc -l < "$HOME/runs") "$HOME/responses" | tail -n 1
