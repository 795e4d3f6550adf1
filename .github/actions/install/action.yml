name: Install Shakedown
description: Downloads the release that this commit of the action belongs to, and adds it to the PATH
inputs:
  directory:
    description: The directory for the command and its clients. By default, one of the runner's
    required: false
runs:
  using: composite
  steps:
    - shell: bash
      env:
        DIRECTORY: ${{ inputs.directory }}
        # Empty if the workflow uses the action of its own checkout.
        REPOSITORY: ${{ github.action_repository || github.repository }}
      run: '"$GITHUB_ACTION_PATH/install" "${DIRECTORY:-$RUNNER_TEMP/shakedown}"'
