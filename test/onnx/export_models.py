"""Exports small networks with random weights by both of PyTorch's exporters, with reference outputs and gradients.

    pip install torch==2.16.0 torchvision==0.29.2 timm==1.1.0 transformers==5.27.1
    pip install onnx==1.24.0 onnxscript==0.7.2 onnxruntime==1.32.0 safetensors==0.8.0
    pip install --no-deps torchreid==0.2.5
    python export_models.py FOLDER [MODEL...]

Each model gives MODEL.EXPORT.onnx for the exports below, and MODEL.safetensors with
- `images` and `cotangent`, the input and the gradient that arrives at the output,
- `output/EXPORT`, which ONNX Runtime computed,
- `weight/NAME`, and PyTorch's gradients `eval/NAME` and `train/NAME`, where NAME is a parameter or `images`.
Models that are already in the folder are skipped.
"""

import importlib.util
import sys
import warnings
from dataclasses import replace
from pathlib import Path

import onnxruntime
import timm
import torch
import torch.nn.functional as F
import torchvision
from safetensors.torch import save_file
from timm.models import byobnet, maxxvit, mobilevit, regnet

BATCH = 3


class Pooled(torch.nn.Module):
    """Returns the pooled output of a vision model of transformers."""

    def __init__(self, name, **config):
        super().__init__()
        import transformers

        model = getattr(transformers, f"{name}Model")
        self.model = model(model.config_class(**config))

    def forward(self, images):
        return self.model(images).pooler_output


class Assorted(torch.nn.Module):
    """Uses functions that other architectures and hand-written heads have."""

    def __init__(self):
        super().__init__()
        self.conv = torch.nn.Conv2d(3, 8, 3, padding=1, padding_mode="reflect")
        self.norm = torch.nn.GroupNorm(2, 8)
        self.centers = torch.nn.Parameter(torch.empty(4, 8))
        self.floor = torch.nn.Parameter(torch.empty(8))
        self.p = torch.nn.Parameter(torch.empty(1))

    def forward(self, images):
        x = F.mish(self.norm(self.conv(images)))
        tokens = x.flatten(2).transpose(1, 2)
        assignment = torch.einsum("btc,kc->btk", F.normalize(tokens, dim=-1), self.centers).softmax(1)
        shifted = torch.zeros_like(x)
        shifted[:, :4, 1:] = x[:, :4, :-1]
        left, right = x.split([3, 5], dim=1)
        features = [
            F.avg_pool2d(x.clamp(min=1e-6).pow(self.p + 2), 8).pow(1 / (self.p + 2)),
            torch.einsum("btk,btc->bkc", assignment, tokens),
            F.max_pool2d(shifted.flip(3), 4),
            F.pixel_shuffle(F.relu6(4 * x), 2)[:, :, ::4, 1::5],
            F.pixel_unshuffle(F.leaky_relu(left), 2).amax((2, 3)),
            F.interpolate(right, size=(3, 5), mode="bilinear"),
            F.unfold(F.elu(left), 3, stride=4),
            x.std((2, 3)),
            tokens.topk(3, dim=1).values,
            tokens.gather(1, tokens.sum(2, keepdim=True).argmax(1, keepdim=True).expand(-1, 1, 8)),
            tokens[:, :4].cumsum(1).masked_fill(tokens[:, 4:8] > 0.5, 0).tril(),
            torch.stack(x.mean((2, 3)).chunk(2, 1), 2).repeat_interleave(2, 1).logsumexp(2),
            torch.maximum(tokens[:, -1], self.floor).log_softmax(1),
        ]
        return torch.cat([feature.flatten(1) for feature in features], 1)


def osnet(file, build):
    # The package's own import needs OpenCV and TensorBoard, and the model's file does not.
    package = Path(importlib.util.find_spec("torchreid").origin).parent
    spec = importlib.util.spec_from_file_location(file, next(package.rglob(f"{file}.py")))
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return build(module)


def from_timm(name, **options):
    return lambda: timm.create_model(name, num_classes=0, **options)


VIT = dict(hidden_size=32, intermediate_size=64, num_hidden_layers=2, num_attention_heads=2, image_size=32, patch_size=8)
NARROW = dict(channel_multiplier=0.25, depth_multiplier=0.25)

# Each entry is the side of the input and a function that builds the model.
MODELS = {
    "resnet": (64, from_timm("resnet18", layers=(1, 1, 1, 1), channels=(8, 16, 24, 32))),
    "efficientnet": (64, lambda: timm.models.efficientnet._gen_efficientnet("tf_efficientnet_b0", num_classes=0, pad_type="same", **NARROW)),
    "mobilenetv3": (64, lambda: timm.models.mobilenetv3._gen_mobilenet_v3("mobilenetv3_small_100", num_classes=0, **NARROW)),
    "convnext": (64, from_timm("convnext_tiny", depths=(1, 1, 1, 1), dims=(8, 16, 24, 32))),
    "swin": (64, from_timm("swin_tiny_patch4_window7_224", img_size=64, window_size=4, embed_dim=16, depths=(2, 2), num_heads=(2, 4), drop_path_rate=0)),
    "osnet": (64, lambda: osnet("osnet", lambda m: m.OSNet(1, [m.OSBlock] * 3, [1, 1, 1], [16, 64, 64, 64], feature_dim=32))),
    "siglip": (32, lambda: Pooled("SiglipVision", **VIT)),
    "swin-transformers": (48, lambda: Pooled("Swin", image_size=48, window_size=4, embed_dim=16, depths=(2, 1), num_heads=(2, 4), drop_path_rate=0.0, attn_implementation="eager")),
    "swinv2": (32, from_timm("swinv2_tiny_window8_256", img_size=32, window_size=4, embed_dim=16, depths=(2, 1), num_heads=(2, 4), drop_path_rate=0)),
    "convnextv2": (32, lambda: Pooled("ConvNextV2", num_stages=2, depths=[1, 1], hidden_sizes=[8, 16])),
    "densenet": (32, lambda: timm.models.DenseNet(growth_rate=8, block_config=(2, 2), num_classes=0)),
    "regnet": (64, lambda: regnet.RegNet(regnet.RegNetCfg(depth=4, w0=16, wa=24, wm=1.5, group_size=8, se_ratio=0.25), num_classes=0)),
    "shufflenet": (64, lambda: torchvision.models.ShuffleNetV2([2, 1, 1], [8, 16, 24, 32, 32], num_classes=8)),
    "mobilevit": (32, lambda: byobnet.ByobNet(replace(mobilevit.model_cfgs["mobilevit_xxs"], blocks=(mobilevit._inverted_residual_block(1, 16, 1, 2.0), mobilevit._mobilevit_block(1, 16, 2, 16, 1, 2, 2.0),), num_features=32), num_classes=0)),
    "clip": (32, lambda: Pooled("CLIPVision", **VIT)),
    "dinov2": (48, lambda: Pooled("Dinov2", **VIT)),
    "eva02": (32, lambda: torch.nn.Sequential(from_timm("eva02_tiny_patch14_224", img_size=32, patch_size=8, embed_dim=32, depth=1, num_heads=2)())),
    "maxvit": (64, lambda: maxxvit.MaxxVit(replace(maxxvit.model_cfgs["maxvit_pico_rw"], embed_dim=(32,), depths=(1,), block_type=("M",)), img_size=64, num_classes=0)),
    "levit": (64, from_timm("levit_128s", img_size=64, embed_dim=(32, 48), key_dim=8, num_heads=(2, 3), depth=(1, 1))),
    "assorted": (8, Assorted),
}  # fmt: skip

# These models are also exported with other options.
OTHER_EXPORTS = {
    "densenet": {"script-opset9": dict(opset_version=9)},
    "regnet": {"script-opset11": dict(opset_version=11)},
    "assorted": {"script-functions": dict(export_modules_as_functions={torch.nn.Conv2d, torch.nn.GroupNorm})},
    "clip": {
        "script-opset14": dict(opset_version=14),
        "dynamo-opset23": dict(opset_version=23),
    },
}


@torch.no_grad()
def randomize(model, images):
    """Gives every layer an effect on the output, which zero offsets and tiny layer scales would hide."""
    for name, parameter in model.named_parameters():
        if parameter.squeeze().ndim > 1:
            parameter.normal_(std=parameter[0].numel() ** -0.5)
        else:
            parameter.normal_(mean=0 if name.endswith("bias") else 0.8, std=0.1)
    for norm in batch_norms(model):
        norm.momentum = 1.0
        norm.train()
    model(images)
    for norm in batch_norms(model):
        norm.momentum = 0.1
        norm.running_var += 0.1
        norm.eval()


def batch_norms(model):
    return [module for module in model.modules() if isinstance(module, torch.nn.modules.batchnorm._BatchNorm)]


def export(model, images, path, others):
    """Writes the default exports, which have a batch of one, and those with a free batch axis that keep the names."""
    one, two, names = (images[:1],), (images[:2],), dict(input_names=["images"])
    torch.onnx.export(model, one, path("script"), dynamo=False, **names)
    free = dict(dynamic_axes={"images": {0: "batch"}}, do_constant_folding=False)
    torch.onnx.export(model, two, path("script-names"), dynamo=False, **free, **names)
    torch.onnx.export(model, one, verbose=False, **names).save(path("dynamo"))
    program = torch.onnx.export(model, two, dynamic_shapes=({0: "batch"},), optimize=False, verbose=False, **names)
    program.save(path("dynamo-names"))
    program.optimize()
    program.save(path("dynamo-batch"))
    for kind, options in others.items():
        torch.onnx.export(model, one, path(kind), dynamo=kind.startswith("dynamo"), verbose=False, **options, **names)
    return ["script", "script-names", "dynamo", "dynamo-names", "dynamo-batch", *others]


def onnx_runtime(path, images):
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    options.log_severity_level = 3
    options.graph_optimization_level = onnxruntime.GraphOptimizationLevel.ORT_DISABLE_ALL
    session = onnxruntime.InferenceSession(path, options)
    batches = images.split(1) if session.get_inputs()[0].shape[0] == 1 else [images]
    return torch.cat([torch.from_numpy(session.run(None, {"images": batch.numpy()})[0]) for batch in batches])


def write(folder, name):
    side, build = MODELS[name]
    torch.manual_seed(0)
    model = build().eval()
    randomize(model, torch.randn(16, 3, side, side))
    images = torch.randn(BATCH, 3, side, side)
    path = lambda kind: str(folder / f"{name}.{kind}.onnx")
    kinds = export(model, images, path, OTHER_EXPORTS.get(name, {}))
    tensors = {f"output/{kind}": onnx_runtime(path(kind), images) for kind in kinds}
    tensors |= {"images": images, "cotangent": torch.randn_like(tensors["output/script"])}
    tensors |= {f"weight/{key}": value for key, value in model.named_parameters()}
    sources = {"images": images.requires_grad_(), **dict(model.named_parameters())}
    for mode in ["eval", "train"]:
        for norm in batch_norms(model):
            norm.train(mode == "train")
        gradients = torch.autograd.grad(model(images), list(sources.values()), tensors["cotangent"], allow_unused=True)
        tensors |= {f"{mode}/{key}": value for key, value in zip(sources, gradients) if value is not None}
    # This file marks the model as finished, so an interrupted export must not leave a part of it.
    partial = folder / f"{name}.partial"
    save_file({key: value.detach().contiguous().clone() for key, value in tensors.items()}, partial)
    partial.replace(folder / f"{name}.safetensors")


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    torch.set_num_threads(1)
    folder = Path(sys.argv[1])
    folder.mkdir(parents=True, exist_ok=True)
    for name in sys.argv[2:] or MODELS:
        if not (folder / f"{name}.safetensors").exists():
            write(folder, name)
