"""Saves networks of other code bases with random weights, and what their own forward pass and normalization give.

    python code_bases.py FOLDER [INSIGHTFACE]

It needs the packages that ../onnx/export_models.py lists, and `pip install --no-deps pretrainedmodels==0.7.4`.
InsightFace's networks are in no package, so they need a checkout of deepinsight/insightface.
Each network gives NAME.pth, and NAME.json with the RGB `pixels` of two images and their `embeddings`.
"""

import importlib.util
import json
import runpy
import sys
from pathlib import Path

import timm
import torch
import torchvision
import transformers
from torch import nn

folder = Path(sys.argv[1])
MEAN, STD = torch.tensor([[0.485, 0.456, 0.406], [0.229, 0.224, 0.225]]).reshape(2, 3, 1, 1)


def from_package(package, file):
    # The package's own import needs other packages, and the model's file does not.
    root = Path(importlib.util.find_spec(package).origin).parent
    return runpy.run_path(str(next(root.rglob(f"models/{file}"))))


def imagenet(pixels):
    return (pixels / 255 - MEAN) / STD


def save(name, network, embed, normalize=imagenet, size=(72, 56)):
    pixels = torch.randint(256, (2, *size, 3))
    images = normalize(pixels.permute(0, 3, 1, 2).float()).contiguous()
    with torch.no_grad():
        for layer in network.modules():
            if isinstance(layer, nn.modules.batchnorm._BatchNorm):
                layer.weight.uniform_(0.5, 1)
                layer.bias.uniform_(-0.2, 0.2)
                layer.momentum = None
        # The statistics of other images keep the activations in range, and the two embeddings apart.
        embed(network.train(), normalize(255 * torch.rand(8, 3, *size)))
        embeddings = embed(network.eval(), images)
    torch.save(network.state_dict(), folder / f"{name}.pth")
    result = {"size": size, "pixels": pixels.flatten().tolist(), "embeddings": embeddings.flatten().tolist()}
    (folder / f"{name}.json").write_text(json.dumps(result))


def before_fc(resnet, images):
    return nn.Sequential(*list(resnet.children())[:-1])(images)


torch.manual_seed(1)
torch.set_num_threads(1)
save("torchvision", torchvision.models.resnet18(), before_fc)
save("timm", timm.create_model("resnet50"), lambda net, x: net.forward_head(net.forward_features(x), pre_logits=True))
hub_resnet = transformers.ResNetForImageClassification(transformers.ResNetConfig(num_labels=1000))
save("transformers", hub_resnet, lambda net, x: net.resnet(x).pooler_output)
save("torchreid", from_package("torchreid", "resnet.py")["resnet50"](751, pretrained=False), lambda net, x: net(x))

moco = nn.ModuleDict({name: torchvision.models.resnet18() for name in ("encoder_q", "encoder_k")})
for encoder in moco.values():
    encoder.fc = nn.Sequential(nn.Linear(512, 512), nn.ReLU(), nn.Linear(512, 128))
moco.register_buffer("queue", torch.randn(128, 16))
moco.register_buffer("queue_ptr", torch.zeros(1, dtype=torch.long))
save("moco", moco, lambda net, x: before_fc(net.encoder_q, x))

cadene = from_package("pretrainedmodels", "bninception.py")
inception = cadene["BNInception"]()
# research-ms-loss puts max pooling and a linear layer on Cadene's features.
inception.fc = nn.Linear(1024, 512)
bgr_mean = torch.tensor(cadene["pretrained_settings"]["bninception"]["imagenet"]["mean"]).reshape(3, 1, 1)
save("cadene", inception, lambda net, x: net.fc(net.features(x).amax((2, 3))), lambda x: x.flip(1) - bgr_mean, (96, 64))

for checkout in sys.argv[2:]:
    backbones = Path(checkout) / "recognition/arcface_torch/backbones"
    for name, build in ("iresnet", lambda file: file["iresnet18"]()), ("mobilefacenet", lambda file: file["get_mbf"](False, 512)):
        network = build(runpy.run_path(str(backbones / f"{name}.py")))
        save(name, network, lambda net, x: net(x), lambda x: (x / 255 - 0.5) / 0.5, (112, 112))
