"""Prints {tag: [[step, value], ...]} of a folder of event files, as TensorBoard's own reader sees it without hiding repeated steps.

The key "hparams" has the hyperparameters.
"""
import json
import sys

from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
from tensorboard.plugins.hparams import metadata

events = EventAccumulator(sys.argv[1], size_guidance={"scalars": 0}, purge_orphaned_data=sys.argv[2] == "purge").Reload()
curves = {tag: [[e.step, e.value] for e in events.Scalars(tag)] for tag in events.Tags()["scalars"]}
content = events.PluginTagToContent(metadata.PLUGIN_NAME)[metadata.SESSION_START_INFO_TAG]
values = metadata.parse_session_start_info_plugin_data(content).hparams
print(json.dumps({**curves, "hparams": {key: getattr(value, value.WhichOneof("kind")) for key, value in values.items()}}))
